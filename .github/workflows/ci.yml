name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    # .ci/run installs Debian packages as root. The container test needs privileges to create namespaces.
    container:
      image: node:26-trixie
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests run earlier releases from the Git history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: github.ref_type != 'tag'
        run: .ci/run
      # The release job depends on this one, so a release requires every test file.
      - if: github.ref_type == 'tag'
        run: .ci/run --full

  test-macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Run the first tier
        run: npx -y deno@2.9.11 task test

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Check that the tag matches the version
        if: github.ref_type == 'tag'
        run: |
          expected="v$(jq -r .version deno.json)"
          if [ "$GITHUB_REF_NAME" != "$expected" ]; then
            echo "Cannot release $GITHUB_REF_NAME: the version in deno.json requires the tag $expected"
            exit 1
          fi
      - name: Build the executables and the npm package
        run: |
          for target in linux-x64 linux-arm64 macos-x64 macos-arm64; do
            npx -y deno@2.9.11 task build --target "$target"
            npx -y deno@2.9.11 task compile --target "$target"
          done
          npx -y deno@2.9.11 task pack
          cd dist
          sha256sum walraft-* > SHA256SUMS
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist/
          if-no-files-found: error
          retention-days: 7

  smoke:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: linux-x64, runner: ubuntu-24.04 }
          - { target: linux-arm64, runner: ubuntu-24.04-arm }
          - { target: macos-x64, runner: macos-15-intel }
          - { target: macos-arm64, runner: macos-15 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      # Artifacts do not keep file modes.
      - run: chmod +x dist/walraft-*
      - name: Run the single executable
        run: .ci/smoke "dist/walraft-${{ matrix.target }}"
      - name: Run the binary from deno compile
        if: ${{ !cancelled() }}
        run: .ci/smoke "dist/walraft-compiled-${{ matrix.target }}" 24011

  # The image is published as ghcr.io/OWNER/REPOSITORY:VERSION if the repository's variable PUBLISH_IMAGE is "true".
  image:
    if: github.ref_type == 'tag'
    needs: [test, test-macos, smoke]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      packages: write
    env:
      PUBLISH: ${{ vars.PUBLISH_IMAGE == 'true' }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - uses: docker/setup-qemu-action@v4
      - name: Build the image for both architectures, and run its copy of the program
        run: |
          chmod +x dist/walraft-linux-*
          dist/walraft-linux-x64 service --container > Containerfile
          for pair in x64:amd64 arm64:arm64; do
            architecture=${pair#*:}
            mkdir "$architecture" && cp "dist/walraft-linux-${pair%:*}" "$architecture/walraft"
            docker build --platform "linux/$architecture" --tag "walraft:$architecture" --file Containerfile "$architecture"
            docker run --rm --user 0 --entrypoint sh "walraft:$architecture" \
              -c 'walraft copy-program /copy && /copy/walraft --version'
          done
      - name: Publish the image
        if: env.PUBLISH == 'true'
        env:
          TOKEN: ${{ github.token }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          for architecture in amd64 arm64; do
            docker tag "walraft:$architecture" "$image-$architecture"
            docker push "$image-$architecture"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"

  release:
    if: github.ref_type == 'tag'
    needs: [test, test-macos, smoke, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
      - run: sha256sum --check SHA256SUMS
      - name: Attach the files to the tag's release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          if gh release view "$GITHUB_REF_NAME" > /dev/null; then
            gh release upload "$GITHUB_REF_NAME" walraft-* SHA256SUMS
          else
            gh release create "$GITHUB_REF_NAME" walraft-* SHA256SUMS --verify-tag --notes "See CHANGELOG.md."
          fi
