name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-24.04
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
      - run: ./dev release packages
      - run: ./dev test
      - run: ./dev test --simulation
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: build/dist/*.deb

  # Runs outside a container, because it uses Docker.
  release:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: build/dist
      - run: ./dev release image chart wheel
      - run: ./dev release-test
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { within = $2 == version; next } within' CHANGELOG.md >build/notes.md
          gh release create "$GITHUB_REF_NAME" build/dist/* --draft --verify-tag --notes-file build/notes.md
