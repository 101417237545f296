#!/bin/sh
# Adds the files of a service to each environment. Usage: sh add-service.sh NAME
set -eu
cd "$(dirname "$0")/config"
environments='dev staging production'

fail () {
  echo "add-service.sh: $1" >&2
  exit 1
}

[ $# -eq 1 ] || fail 'give the name of one service, as in: sh add-service.sh refunds'
case $1 in
  '' | -* | *[!a-z0-9-]*) fail 'a name has lower-case letters, digits and hyphens, and does not start with a hyphen' ;;
esac
for environment in $environments; do
  [ -d "$environment" ] || fail "config/$environment does not exist. Correct the list of environments in this script."
  [ ! -e "$environment/$1" ] || fail "config/$environment/$1 already exists. Choose another name."
done

for environment in $environments; do
  mkdir "$environment/$1"
  echo "SERVICE: '$1'" > "$environment/$1/env.yaml"
done
