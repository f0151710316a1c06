# A compiler and the libraries for `pip install .` and the tests, on any Linux and without root.
name: hemiola
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python=3.14
  - pip
  - gxx>=16
  - binutils  # ar and strip, which the compiler does not bring along
  - cmake>=4.4
  - make
  - ninja
  - bzip2
  - cli11
  - fmt>=9
  - gtest
  - libboost-devel
  - openssl=3
  - tomlplusplus
  - xxhash
  - zlib
  - zstd
