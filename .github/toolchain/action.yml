name: Toolchain
description: Provides GCC, CMake and Python from environment.yml, as Debian's are too old
runs:
  using: composite
  steps:
    - run: apt-get install -y --no-install-recommends bzip2 curl
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        environment-file: environment.yml
    - run: |
        echo "$CONDA_PREFIX/bin" >>"$GITHUB_PATH"
        echo "CONDA_PREFIX=$CONDA_PREFIX" >>"$GITHUB_ENV"
      shell: bash -el {0}
