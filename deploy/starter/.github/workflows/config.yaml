# Plans each pull request, applies each merge, and looks for changes outside Git each night.
# Set CHANGEWELL_URL. The runner needs changewell, gh and a route to the cluster. See docs/start/git.md.
name: config
on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: '17 3 * * *'
# Cancels the job of the previous merge. Otherwise, a revert would wait until the bad value has reached all instances.
concurrency:
  group: config-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true
permissions:
  contents: read
  id-token: write
  pull-requests: write
env:
  CHANGEWELL_URL: https://config.example.com
jobs:
  config:
    runs-on: self-hosted
    steps:
      - uses: actions/checkout@v4
      - uses: actions/github-script@v7
        with:
          script: core.exportVariable('CHANGEWELL_TOKEN', await core.getIDToken('changewell'))
      - if: github.event_name == 'pull_request'
        env:
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.number }}
        run: |
          changewell apply config acme --git --delete --dry-run --format markdown > plan.md
          gh pr comment "$NUMBER" --body-file plan.md
      - if: github.event_name == 'push'
        run: changewell apply config acme --git --delete --yes --wait 60s
      - if: github.event_name == 'schedule'
        run: changewell apply config acme --git --check
