# The checks that take too long for every change. This workflow passes actionlint, but has not been
# run on GitHub.
name: Weekly

on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # With the newest compiler and libraries, and as a user without root.
  conda:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    defaults:
      run:
        shell: bash -el {0}
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-file: environment.yml
          create-args: gensim  # PyPI has no build for this Python
      - run: pip install . pytest duckdb pandas polars pyarrow
      - run: hemiola train examples/ratings.toml --nodes 2
      - run: pytest python/tests/run_test.py python/tests/tables_test.py
      - run: pytest python/tests/vectors_test.py python/tests/recommender_test.py -k gensim

  check:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      image: debian:12
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        command:
          - scripts/test.sh --all --shard 1
          - scripts/test.sh --all --shard 2
          - scripts/test.sh --all --shard 3
          - scripts/test.sh --all --shard 4
          - scripts/test.sh --all --shard 5
          - scripts/test.sh --all --shard 6
          - scripts/test.sh --all --shard 7
          - scripts/test.sh --all --shard 8
          - scripts/test.sh --all --shard 9
          - scripts/test.sh --all --shard 10
          - scripts/test.sh --all --shard 11
          - scripts/test.sh --all --shard 12
          - scripts/test_oldest.sh
          - make each-file
          - make asan
          - scripts/fuzz.sh 600
          - make swarm SECONDS=1800
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v5
      - uses: ./.github/toolchain
      - run: scripts/setup.sh --dev
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: ${{ matrix.command }}
        env:
          HEMIOLA_FIRST_SEED: ${{ github.run_number }}000000
      - if: failure() && contains(matrix.command, 'fuzz')
        uses: actions/upload-artifact@v6
        with:
          name: fuzzer-inputs
          path: build-fuzz/*-*
