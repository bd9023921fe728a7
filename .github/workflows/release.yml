# For a tag such as v0.7.0, attaches the packages and their checksums to a GitHub release. The image is kept as an
# artifact of the run.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container: swift:6.3-bookworm
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # Before scripts/install, which would fall back to Debian's older versions. Those make a much larger program.
      - name: Get the Swift packages from GitHub
        run: swift package resolve
      - name: Install the build tools
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends binutils dpkg-dev
          scripts/install build
      - run: scripts/package
      - name: Check that the tag names the program's version
        run: test "v$(.build/release/tribe --version)" = "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: .build/packages/*
          include-hidden-files: true
          if-no-files-found: error

  # A job of its own, so that the build never has a token that can write.
  publish:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - name: Attach the packages and their checksums to the release
        run: |
          sha256sum tribe_*.deb tribe-*.tar.gz tribe-*.symbols > SHA256SUMS
          files=(tribe_*.deb tribe-*.tar.gz tribe-*.symbols SHA256SUMS)
          if gh release view "$GITHUB_REF_NAME" > /dev/null 2>&1; then
            gh release upload "$GITHUB_REF_NAME" --clobber "${files[@]}"
          else
            gh release create "$GITHUB_REF_NAME" --verify-tag --title "Tribe ${GITHUB_REF_NAME#v}" \
              --notes "CHANGELOG.md lists the changes and the upgrade steps." "${files[@]}"
          fi

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Build the image and check its version
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f scripts/deploy/Containerfile -t "tribe:$version" .
          test "$(docker run --rm "tribe:$version" --version)" = "$version"
          docker save --output "tribe-$version-image.tar" "tribe:$version"
      - uses: actions/upload-artifact@v4
        with:
          name: image
          path: tribe-*-image.tar
          if-no-files-found: error
