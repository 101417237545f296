# Plans each pull request, applies each merge, and looks for changes outside Git each night.
# Set CHANGEWELL_URL. The runner needs changewell, curl, gh and a route to the cluster. See docs/start/git.md.
name: config
on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:
    inputs:
      overwrite:
        description: Names in which Git wins after a conflict. Paste them from the job that has failed.
        type: string
# Cancels the job of the previous merge. Otherwise, a revert would wait until the bad value has reached all instances.
concurrency:
  group: config-${{ github.event_name == 'workflow_dispatch' && 'push' || github.event_name }}-${{ github.ref }}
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
      - if: github.event_name == 'workflow_dispatch' && github.ref != 'refs/heads/main'
        run: echo 'Run this workflow on the branch main.' >&2; exit 1
      - uses: actions/checkout@v4
        # The commits of a merged branch can declare intended effects.
        with: { fetch-depth: 200 }
      # A token of GitHub lasts five minutes. changewell runs this script whenever it needs a new one.
      - run: |
          cat > "$RUNNER_TEMP/token.sh" <<'END'
          echo "authorization: Bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" |
            curl -fsS --retry 3 -H @- "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=changewell"
          END
      - if: github.event_name == 'pull_request'
        env:
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.number }}
        run: |
          changewell apply config acme --git --partial --delete --dry-run --format markdown \
            --token-command "sh '$RUNNER_TEMP/token.sh'" > plan.md
          gh pr comment "$NUMBER" --body-file plan.md
      - if: github.event_name == 'push' || github.event_name == 'workflow_dispatch'
        env:
          OVERWRITE: ${{ inputs.overwrite }}
        run: |
          # xargs removes the quotes around pasted names, and expands nothing.
          names=$(printf %s "$OVERWRITE" | xargs printf '%s\n')
          set --
          while IFS= read -r name; do
            case $name in '' | --overwrite) ;; *) set -- "$@" "--overwrite=$name" ;; esac
          done <<END
          $names
          END
          changewell apply config acme --git --partial --delete --yes --wait 60s "$@" \
            --token-command "sh '$RUNNER_TEMP/token.sh'"
      - if: github.event_name == 'schedule'
        run: changewell apply config acme --git --check --token-command "sh '$RUNNER_TEMP/token.sh'"
