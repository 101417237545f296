name: checks

on:
  workflow_call:

permissions:
  contents: read

jobs:
  run:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        command:
          - .ci/run --shard 1/3
          - .ci/run --shard 2/3
          - .ci/run --shard 3/3
          - .ci/run ecosystem --shard 1/5
          - .ci/run ecosystem --shard 2/5
          - .ci/run ecosystem --shard 3/5
          - .ci/run ecosystem --shard 4/5
          - .ci/run ecosystem --shard 5/5
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      # The scripts install Debian's packages.
      image: node:24-bookworm
      # Tests kill parent processes, create network namespaces and mount small disks.
      options: --init --privileged --shm-size=2g
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/checkout@v4
        with:
          repository: etcd-io/raft
          ref: cdfbeed3149e6dd1c7881853d8ed5993ffcd6be2
          path: .cache/etcd-raft
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: ${{ matrix.command }}
        env:
          # With this variable, the test of the transcripts fails if they are missing.
          RAFT_CONFORMANCE: .cache/etcd-raft
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: test-results-${{ strategy.job-index }}
          path: .cache/test-results
          include-hidden-files: true
