#!/usr/bin/env bash
# Runs the README's two commands in the given order, and times them. It fails if the second command
# compiles the engine again. Start it in a fresh clone:
#
#   bash dev/cross/readme_commands.sh demo test
set -euo pipefail
export CCACHE_DISABLE=1
unset ELECTIONLAB_WERROR ELECTIONLAB_STRICT_PINS

run() {
    local TIMEFORMAT="== dev/$1.sh took %0R s, with %0U s of user and %0S s of system CPU time"
    time bash "dev/$1.sh"
}

run "$1"
touch build/first-command-done
run "$2"
again=$(find build -name '*.o' ! -path '*/quick_objects.dir/*' ! -path '*/_deps/*' \
    -newer build/first-command-done)
if [ -n "$again" ]; then
    printf 'error: dev/%s.sh compiled these again:\n%s\n' "$2" "$again" >&2
    exit 1
fi
PATH=$PWD/.venv/bin:$PATH
for tool in "${CXX:-g++}" cmake python; do "$tool" --version | sed -n '1s/^/== used /p'; done
