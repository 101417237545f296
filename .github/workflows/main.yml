name: main

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  main:
    uses: ./.github/workflows/checks.yml
    with:
      command: .ci/run
      minutes: 45
