#!/usr/bin/env bash
# Takes a newcomer from a fresh clone to the demo. `usage` below has the details.
users_folder=$PWD users_path=$PATH  # setup.sh changes both
[ "${BASH##*/}" = bash ] || exec bash "$0" "$@"  # if it was started with sh
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings

usage="usage: bash dev/demo.sh [--out DIR] [options of 'electionlab demo', such as --seed 3]

First writes play.html, a live demo in which you can crash a leader. It is the same for every seed.
Then installs electionlab into .venv, with everything that a fresh machine lacks, and runs
'electionlab demo', which ends with playground.html. The files go to DIR, which by default is out/
in the clone."

out=$root/out previous=
for argument in "$@"; do
    if [ "$previous" = --out ]; then argument=--out=$argument; fi
    case $argument in
    -h | --help) echo "$usage" && exit ;;
    --out=*) out=${argument#--out=} ;;
    esac
    previous=$argument
done
[ "$previous" != --out ] || fail "--out needs the name of a folder"

# write_page PYTHON
write_page() (cd "$users_folder" && "$1" -I -S -B "$root/dev/demo_page.py" "$out")

if [ -n "$(find_python)" ]; then
    write_page "$(find_python)"
elif ! write_page python3 2>/dev/null; then  # a Mac's own Python 3.9 is enough for the page
    locked setup_system
    write_page "$venv/bin/python"
fi

setup_build
setup_package
# The demo ends with commands, which must work in the user's shell.
cd "$users_folder"
PATH=$users_path "$venv/bin/python" -m electionlab demo --out "$root/out" "$@"
