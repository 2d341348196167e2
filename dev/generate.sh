#!/usr/bin/env bash
# Writes the committed files that are made from the code.
#
#   dev/generate.sh        the type stubs, the C++ setters, the scenarios, the tables in docs/
#                          and the run on the first page of dev/demo.sh
#   dev/generate.sh wasm   the WebAssembly engine of the saved pages
[ "${BASH##*/}" = bash ] || exec bash "$0" "$@"  # if it was started with sh
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings

has_venv || fail "first run: bash dev/setup.sh --edit"
case ${1:-} in
"")
    python dev/generate/stubs.py
    python dev/generate/cpp_protocols.py
    python dev/generate/scenarios.py --rewrite
    python dev/generate/tables.py
    python dev/generate/demo_run.py
    ;;
wasm)
    setup_emscripten
    install_group wasm
    python dev/generate/wasm.py
    ;;
*) fail "no argument '$1'; give none, or wasm" ;;
esac
