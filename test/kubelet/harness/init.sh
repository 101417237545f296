#!/bin/sh
# The first process in the namespaces of the cluster. When it ends, the kernel ends all others, and drops their mounts and
# network devices. cluster.ts starts it in the folder of the cluster's state, and sets its variables.
set -eu
[ $$ = 1 ] || { echo 'This script changes mounts and networks. Use "npm run test:kubelet".' >&2; exit 2; }

# /proc still has the process ids of the machine.
read -r outer_pid _ </proc/self/stat
mount -t proc proc /proc
echo "$NODE_NAME" >/proc/sys/kernel/hostname

# Files
mount -t tmpfs tmpfs /run
for folder in /var/lib /var/log; do
  mkdir -p "root$folder"
  mount --bind "root$folder" "$folder"
done
printf 'nameserver %s\nsearch cluster.local\noptions ndots:5\n' "$NODE_ADDRESS" >resolv.conf
mount --bind resolv.conf /etc/resolv.conf

# Cgroups
mount -t sysfs -o ro sysfs /sys
if [ -z "$HIERARCHIES" ]; then
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  # In version 2, a cgroup with processes cannot give controllers to its children.
  mkdir /sys/fs/cgroup/daemons
  echo $$ >/sys/fs/cgroup/daemons/cgroup.procs
  sed 's/[^ ]*/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
else
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for hierarchy in $HIERARCHIES; do
    mkdir "/sys/fs/cgroup/${hierarchy#name=}"
    mount -t cgroup -o "$hierarchy" cgroup "/sys/fs/cgroup/${hierarchy#name=}"
  done
fi

# Only the kernel settings of this network stay writable. The kubelet insists on some others, so it sees files with its values.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done
mount --make-rshared /

# No device leads out of this network.
ip link set lo up
ip link add node type bridge
ip address add "$NODE_ADDRESS/32" dev node
ip link set node up
ip route add "$SERVICE_RANGE" dev node src "$NODE_ADDRESS"
echo 1 >/proc/sys/net/ipv4/ip_forward

node --import=tsx "$(dirname "$0")/kubernetes.ts"
echo "$outer_pid" >pid

# While the shell waits, it also collects the processes that have lost their parent.
sleep "$LIFETIME_SECONDS" &
wait $!
