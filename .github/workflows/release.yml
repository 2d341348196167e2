# Untested: this file has never run, because the project has no public address yet.
#
# Started by hand, it builds everything and publishes nothing. When a release is published, it also
# uploads to PyPI, which must know this workflow as a trusted publisher.
name: Release

on:
  workflow_dispatch:
  release:
    types: [published]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: false

jobs:
  wheels:
    name: Wheels for ${{ matrix.platform }} on ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux, os: ubuntu-24.04 }
          - { platform: linux, os: ubuntu-24.04-arm }
          - { platform: macos, os: macos-15 }
          - { platform: macos, os: macos-15-intel }
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: pypa/cibuildwheel@v4.3.5
        env:
          CIBW_PLATFORM: ${{ matrix.platform }}
      - uses: actions/upload-artifact@v6
        with:
          name: wheels-${{ matrix.platform }}-${{ matrix.os }}
          path: wheelhouse/*.whl

  windows:
    name: Source archive, the client's wheel, and wheels for Windows with MinGW
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - run: bash dev/release.sh source client windows
      - uses: actions/upload-artifact@v6
        with:
          name: source-and-windows
          path: |
            dist/*.tar.gz
            dist/*.whl

  publish:
    name: Publish
    needs: [wheels, windows]
    if: github.event_name == 'release'
    runs-on: ubuntu-24.04
    environment: pypi
    permissions:
      id-token: write
      attestations: write
      contents: read
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: dist
          merge-multiple: true
      - uses: actions/attest-build-provenance@v3
        with:
          subject-path: dist/*
      - uses: pypa/gh-action-pypi-publish@release/v1
