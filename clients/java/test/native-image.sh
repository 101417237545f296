#!/usr/bin/env bash
# Compiles the contract adapter with GraalVM, and runs the Java cases of the contract suite with this native image.
set -euo pipefail
cd "$(dirname "$0")/../../.."

if ! command -v native-image >/dev/null; then
  echo 'native-image is not installed. Install GraalVM (https://www.graalvm.org), and add its bin directory to PATH.' >&2
  exit 1
fi
build=$(mktemp -d)
trap 'rm -rf "$build"' EXIT
javac --release 17 -d "$build/classes" -cp clients/java/src/main/java \
  clients/java/src/test/java/io/changewell/client/contract/Adapter.java
native-image --no-fallback -cp "$build/classes" -o "$build/adapter" io.changewell.client.contract.Adapter
JAVA_ADAPTER=$build/adapter node test/run.js clients/contract --grep Java
