# Untested: this file has never run, because the project has no public address yet.
name: CI

on:
  workflow_dispatch:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    name: The quick tests and `full`
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: bash .ci/run

  cross:
    name: The Windows wheel under Wine
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - run: bash dev/test.sh windows
      - if: ${{ !cancelled() }} # real Windows may pass a test that Wine fails
        uses: actions/upload-artifact@v6
        with:
          name: wheel-windows
          path: build/wheels/*.whl

  macos:
    name: Quick tests on macOS
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: /bin/bash dev/test.sh # Apple's bash 3.2

  msvc:
    name: Quick Python tests on Windows, built with MSVC
    runs-on: windows-2025
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - run: pip install --constraint dev/constraints.txt --group test .
      - run: python -m pytest -n auto

  mingw:
    name: Quick Python tests on Windows, with the MinGW wheel
    needs: cross
    if: ${{ !cancelled() }}
    runs-on: windows-2025
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13" # that of `dev/test.sh windows`
      - uses: actions/download-artifact@v7
        with:
          name: wheel-windows
          path: dist
      - run: pip install --constraint dev/constraints.txt --group test dist/*.whl
        shell: bash
      - run: python -m pytest -n auto
