#!/usr/bin/env bash
# Installs electionlab into .venv, with everything that a fresh machine lacks, and runs the demo. The
# demo writes its files to out/. Arguments go to the demo: dev/demo.sh --seed 3.
users_folder=$PWD users_path=$PATH  # setup.sh changes both
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings

setup_build
setup_package
# The demo ends with commands, which must work in the user's shell.
cd "$users_folder"
PATH=$users_path "$venv/bin/python" -m electionlab demo --out "$root/out" "$@"
