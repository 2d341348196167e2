#!/usr/bin/env bash
# Builds and runs the C++ tests of the protocols that you name: bash dev/protocol.sh bully zab
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings

[ $# -gt 0 ] || fail "name a protocol: bash dev/protocol.sh bully"
setup_build
setup_catch2
cmake -S . -B build/dev -G Ninja --log-level=WARNING \
    -DCMAKE_BUILD_TYPE=Debug -DCMAKE_CXX_FLAGS_DEBUG=-g1 -DELECTIONLAB_{TESTS,PRECOMPILE}=ON \
    "-DELECTIONLAB_PROTOCOLS=$(IFS=';' && echo "$*")"
cmake --build build/dev -j "$cores"
tags=$(printf '[%s],' "$@")
build/dev/core_tests "${tags%,}"
