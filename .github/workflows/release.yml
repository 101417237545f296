# Publishes the release of a tag such as v1.2.3. This workflow has never run: see "Releases" in CONTRIBUTING.md.
name: release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

jobs:
  main:
    uses: ./.github/workflows/checks.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm ci
      - run: npm run release -- "${GITHUB_REF_NAME#v}" --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --image "ghcr.io/${GITHUB_REPOSITORY,,}"
      - name: Check that the tag already has its version
        run: git diff --exit-code
      - uses: actions/upload-artifact@v4
        with:
          name: artifacts
          path: artifacts

  github:
    needs: [main, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/download-artifact@v4
        with:
          name: artifacts
          path: artifacts
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 17
          server-password: GH_TOKEN
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - run: |
          echo "VERSION=${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"
          echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
      - name: Publish the images and the charts
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          build() { docker buildx build --push --platform linux/amd64,linux/arm64 "$@"; }
          build --file deploy/docker/Dockerfile --tag "$IMAGE:$VERSION" .
          build --file deploy/docker/sidecar.Dockerfile --tag "$IMAGE-sidecar:$VERSION" artifacts
          helm push "artifacts/changewell-chart-$VERSION.tgz" "oci://$IMAGE/charts"
          helm push "artifacts/changewell-controller-chart-$VERSION.tgz" "oci://$IMAGE/charts"
      - name: Publish the jars
        working-directory: artifacts
        run: |
          for name in changewell-client changewell-spring-boot; do
            mvn --batch-mode deploy:deploy-file -DrepositoryId=github -Durl="https://maven.pkg.github.com/$GITHUB_REPOSITORY" \
              -DpomFile="$name-$VERSION.pom" -Dfile="$name-$VERSION.jar"
          done
      - name: Publish the Go module
        run: |
          git fetch "artifacts/changewell-go-$VERSION.bundle" tag "clients/go/v$VERSION"
          git push origin tag "clients/go/v$VERSION"
      - name: Publish all files with the section of the changelog
        run: |
          awk -v heading="[$VERSION]" '/^## / { found = $2 == heading; next } found' CHANGELOG.md |
            sed -E "s,\]\(([^):]+)\),]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/\1),g" |
            gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file - artifacts/*

  # npm and PyPI must first trust this workflow. Each has its own job, so a failure of one does not stop the other.
  npm:
    if: vars.publish_to_registries == 'true'
    needs: github
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: artifacts
      - uses: actions/setup-node@v4
        with:
          # Trusted publishing needs npm 11.5.1, which the first releases of Node.js 24 lack.
          node-version: ^24.8.0
      - name: Publish the files that npm does not have yet
        run: |
          version=${GITHUB_REF_NAME#v}
          publish() {
            published=$(npm view "$1@$version" dist.integrity || true)
            if [ "$published" != "sha512-$(openssl dgst -sha512 -binary "$2" | base64 --wrap 0)" ]; then
              npm publish --access public "./$2"
            fi
          }
          publish changewell "changewell-$version.tgz"
          publish @changewell/client "changewell-client-$version.tgz"

  pypi:
    if: vars.publish_to_registries == 'true'
    needs: github
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: artifacts
      - run: mkdir dist && mv ./*.whl dist
      - uses: pypa/gh-action-pypi-publish@release/v1
