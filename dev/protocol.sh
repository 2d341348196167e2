#!/usr/bin/env bash
# Builds and runs the C++ tests of the protocols that you name: bash dev/protocol.sh bully zab
[ "${BASH##*/}" = bash ] || exec bash "$0" "$@"  # if it was started with sh
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings

[ $# -gt 0 ] || fail "name a protocol: bash dev/protocol.sh bully"
setup_build
setup_catch2
with_progress protocol cmake --preset dev -B build/protocol -DCMAKE_CXX_FLAGS_DEBUG=-g1 \
    "-DELECTIONLAB_PROTOCOLS=$(IFS=';' && echo "$*")"
cmake --build build/protocol -j "$jobs"
tags=$(printf '[%s],' "$@")
build/protocol/core_tests "${tags%,}"
