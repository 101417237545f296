# Plans each merge request, applies each merge, and looks for changes outside Git in a scheduled pipeline.
# Set CHANGEWELL_URL. The runner needs changewell, curl, git and a route to the cluster. See docs/start/git.md.
variables:
  CHANGEWELL_URL: https://config.example.com
  OVERWRITE:
    description: Names in which Git wins after a conflict. Paste them from the job that has failed.
    value: ''

# Cancels the job of the previous merge. Otherwise, a revert would wait until the bad value has reached all instances.
workflow:
  auto_cancel:
    on_new_commit: interruptible

.changewell:
  interruptible: true
  id_tokens:
    CHANGEWELL_TOKEN:
      aud: changewell
  # The token lasts as long as the timeout, which must cover two rollouts: that of the previous merge, and this one.
  timeout: 3h

plan:
  extends: .changewell
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event" && $CI_MERGE_REQUEST_TARGET_BRANCH_NAME == $CI_DEFAULT_BRANCH
  script:
    # GitLab checks out the branch, which can lack newer commits of its target. This depth completes a shallow clone.
    - git fetch --quiet --depth=2147483647 origin "refs/heads/$CI_MERGE_REQUEST_TARGET_BRANCH_NAME"
    - git -c user.name=plan -c user.email=plan@example.com merge --quiet --no-edit FETCH_HEAD
    - changewell apply config acme --git --partial --delete --dry-run --format markdown > plan.md
    - cat plan.md
    # The token of a job cannot write comments.
    - |
      echo "private-token: ${GITLAB_TOKEN:?Set this CI/CD variable to an access token with the scope api.}" |
        curl -fsS -H @- --data-urlencode body@plan.md -o /dev/null \
          "$CI_API_V4_URL/projects/$CI_MERGE_REQUEST_PROJECT_ID/merge_requests/$CI_MERGE_REQUEST_IID/notes"

apply:
  extends: .changewell
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $CI_PIPELINE_SOURCE != "schedule"
  script:
    - |
      # xargs removes the quotes around pasted names, and expands nothing.
      names=$(printf %s "$OVERWRITE" | xargs printf '%s\n')
      set --
      while IFS= read -r name; do
        case $name in '' | --overwrite) ;; *) set -- "$@" "--overwrite=$name" ;; esac
      done <<END
      $names
      END
      changewell apply config acme --git --partial --delete --yes --wait 60s "$@"

check:
  extends: .changewell
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    - changewell apply config acme --git --check
