name: kubelet

on:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  kubelet:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # The cluster uses the containerd of Debian 12.
      image: node:20-bookworm
      # With cgroup v2, the cluster needs a cgroup beside that of the container.
      options: --init --privileged --cgroupns=host
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: apt-get update && apt-get install -y --no-install-recommends buildah debootstrap iproute2 nftables
      - run: npm ci
      - run: npm run test:kubelet
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: kubelet-logs
          path: .cache/kubelet/logs
          include-hidden-files: true
