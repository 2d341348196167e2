#!/usr/bin/env bash
# Formats the Python and C++ files, and repairs what ruff can.
[ "${BASH##*/}" = bash ] || exec bash "$0" "$@"  # if it was started with sh
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings

has_venv || fail "first run: bash dev/setup.sh --edit"
find cpp tests bench \( -name '*.h' -o -name '*.cpp' \) -print0 | xargs -0 clang-format -i
python -m ruff check --fix-only .
python -m ruff format .
python -m ruff check .
