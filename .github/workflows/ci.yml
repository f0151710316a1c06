# Checks every change with the scripts that contributors run. This workflow passes actionlint, but
# has not been run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  tests:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests make network namespaces, and kill processes whose children must be reaped.
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/toolchain
      - run: .ci/run

  tidy:
    runs-on: ubuntu-latest
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # clang-tidy checks the files that differ from an earlier commit
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/toolchain
      - run: scripts/setup.sh --dev
      # The commit before a push is unknown if the push has created the branch or was forced.
      - run: |
          if git cat-file -e "$TIDY_BASE^{commit}"; then make tidy; else make tidy FILES=--all; fi
        env:
          TIDY_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}

  site:
    runs-on: ubuntu-latest
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates
      - uses: actions/checkout@v5
      - uses: ./.github/toolchain
      - run: scripts/docs.sh
      - uses: actions/upload-artifact@v6
        with:
          name: site
          path: build/site
