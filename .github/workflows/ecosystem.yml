name: ecosystem

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ecosystem:
    uses: ./.github/workflows/checks.yml
    with:
      command: .ci/run ecosystem
      minutes: 90
