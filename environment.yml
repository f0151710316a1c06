# A compiler and the libraries for `pip install .`, on any Linux and without root.
name: hemiola
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python>=3.11,<3.14
  - pip
  - gxx>=12
  - cmake>=3.25
  - ninja
  - bzip2
  - cli11
  - fmt>=9
  - libboost-devel
  - openssl>=3
  - tomlplusplus
  - xxhash
  - zlib
  - zstd
