# For a tag such as v0.13.0, builds the packages for amd64 and arm64, tests an upgrade from the last release and the way
# back, and attaches the packages and their checksums to a GitHub release. The images are kept as artifacts of the run.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

# In a container, the default is sh. Naming bash also sets pipefail.
defaults:
  run:
    shell: bash

jobs:
  packages:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 140
    container:
      image: swift:6.3-bookworm
      # The walk mounts a file system and makes network namespaces.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # Before scripts/install, which would fall back to Debian's older versions. Those make a much larger program.
      - name: Get the Swift packages from GitHub
        run: swift package resolve
      - name: Install the build tools
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends binutils dpkg-dev gh
          scripts/install build
      - run: scripts/package
      - name: Check that the tag names the program's version
        run: test "v$(.build/release/tribe --version)" = "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.architecture }}
          path: .build/packages/*
          include-hidden-files: true
          if-no-files-found: error
          overwrite: true
      # The highest version below this tag. GitHub's "latest" could be this release itself, or a later one.
      - name: Get the last release, if it has an archive for this architecture
        id: previous
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          cd "$RUNNER_TEMP"
          tags=$(gh api --paginate "repos/$GH_REPO/releases" --jq '.[] | select(.draft or .prerelease | not).tag_name')
          tag=$(printf '%s\n' "$tags" "$GITHUB_REF_NAME" | sort -V |
            awk -v current="$GITHUB_REF_NAME" '$0 == current && !found++ { print last } /^v/ { last = $0 }')
          name=tribe-${tag#v}-linux-$(uname -m)
          assets=
          [ -z "$tag" ] || assets=$(gh api "repos/$GH_REPO/releases/tags/$tag" --jq '.assets[].name')
          if grep -qxF "$name.tar.gz" <<< "$assets"; then
            gh release download "$tag" --pattern "$name.tar.gz"
            tar -xzf "$name.tar.gz"
            echo "program=$PWD/$name/bin/tribe" >> "$GITHUB_OUTPUT"
          else
            echo "::warning::There is no previous archive for $(uname -m), so no upgrade is tested."
          fi
      - name: Upgrade from the last release, and go back
        id: upgrade
        if: steps.previous.outputs.program != ''
        timeout-minutes: 20
        env:
          PREVIOUS: ${{ steps.previous.outputs.program }}
        run: scripts/soak upgrade --previous "$PREVIOUS"
      - name: Keep the logs of a failed upgrade
        if: failure() && steps.upgrade.outcome == 'failure'
        uses: actions/upload-artifact@v7
        with:
          name: upgrade-${{ matrix.architecture }}-${{ github.run_attempt }}
          path: /tmp/tribe-upgrade-*
      - name: Walk through operations
        id: walk
        timeout-minutes: 70
        env:
          PREVIOUS: ${{ steps.previous.outputs.program }}
        run: scripts/soak operators ${PREVIOUS:+--previous "$PREVIOUS"}
      - name: Keep the logs and data directories of a failed walk
        if: failure() && steps.walk.outcome == 'failure'
        uses: actions/upload-artifact@v7
        with:
          name: walk-${{ matrix.architecture }}-${{ github.run_attempt }}
          path: /tmp/tribe-walk-*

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
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
          merge-multiple: true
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
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build the image and check its version
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f scripts/deploy/Containerfile -t "tribe:$version" .
          test "$(docker run --rm "tribe:$version" --version)" = "$version"
          docker save --output "tribe-$version-${{ matrix.architecture }}-image.tar" "tribe:$version"
      - name: Start three nodes with Compose
        working-directory: scripts/deploy/compose
        run: |
          trap 'docker compose logs; docker compose down --volumes' EXIT
          docker tag "tribe:${GITHUB_REF_NAME#v}" tribe
          docker compose up --detach --wait --wait-timeout 120
          docker compose exec -T n1 tribe status --wait all
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.architecture }}
          path: tribe-*-image.tar
          if-no-files-found: error
