name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  debian12:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    container:
      image: debian:12
      options: --init --shm-size 4g --security-opt seccomp=unconfined # see ci.yml
    steps:
      # Without Git, the checkout has neither the tag nor the commit's date.
      - run: apt-get update && apt-get install --yes git && git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: ./dev release archive debian12
      - run: ./dev test
      - run: ./dev test --simulation
      - uses: actions/upload-artifact@v4
        with:
          name: debian12-${{ matrix.runner }}
          path: build/dist

  # Runs outside a container, because it uses Docker.
  complete:
    needs: debian12
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2 # for Helm, if the runner lacks it
        with:
          init-shell: none
      - uses: actions/download-artifact@v4
        with:
          name: debian12-${{ matrix.runner }}
          path: build/dist
      - run: ./dev release debian13 image chart sdks
      - run: ./dev test release-files
      - uses: actions/upload-artifact@v4
        with:
          name: complete-${{ matrix.runner }}
          path: build/dist

  draft:
    needs: complete
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: complete-*
          path: build/artifacts
      - name: Merge the files of both architectures
        run: |
          mkdir build/dist
          for directory in build/artifacts/*; do cp "$directory"/* build/dist; done
          cd build/dist
          rm SHA256SUMS
          sha256sum -- * >../SHA256SUMS
          mv ../SHA256SUMS .
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { within = $2 == version; next } within' CHANGELOG.md >build/notes.md
          gh release create "$GITHUB_REF_NAME" build/dist/* --draft --verify-tag --notes-file build/notes.md
