#!/bin/sh
# A web service on port 8080 that needs two seconds to start. It responds with GREETING, and FAULT makes it misbehave.
# It reads both once, from variables or from the files in /settings.
set -eu
[ ! -e /settings/GREETING ] || GREETING=$(cat /settings/GREETING)
[ ! -e /settings/FAULT ] || FAULT=$(cat /settings/FAULT)
trap 'exit 0' TERM

mkdir /tmp/www
echo "${GREETING:-}" >/tmp/www/index.html
touch /tmp/www/ready
case ${FAULT:-} in
  # The server waits forever for a writer of the pipe.
  hang) rm /tmp/www/ready; mkfifo /tmp/www/ready ;;
  crash*)
    # Real programs also quote the value that they refuse.
    echo "cannot start with $FAULT" | tee /dev/termination-log
    exit 3 ;;
  leak) exec tail /dev/zero ;;
  unready) rm /tmp/www/ready ;;
esac

sleep 2
httpd -f -p 8080 -h /tmp/www &
if [ "${FAULT:-}" = late-crash ]; then
  sleep 15
  exit 3
fi
wait
