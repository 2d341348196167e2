#!/usr/bin/env bash
# Runs Python in Pyodide under node. Other scripts source this file after dev/cross.sh.

# The folder from which `pyodide_python` imports packages. `install_in_pyodide` sets it.
pyodide_packages=$root/build/pyodide-packages/site-packages

# pip would evaluate markers such as sys_platform for this machine, but uv does so for Pyodide.
setup_pyodide_tests() {
    setup_pyodide
    install_group pyodide
}

# install_in_pyodide FOLDER WHEEL [PACKAGE...]: empties the folder, and installs the wheel, its
# dependencies and the other packages into it.
install_in_pyodide() {
    setup_pyodide_tests
    say "installing for Pyodide: ${2##*/} ${*:3}"
    rm -rf "$1"
    mkdir -p "$1"
    # A sweep tells installed code from the user's own by the name of this folder.
    pyodide_packages=$(cd "$1" && pwd -P)/site-packages
    "$venv/bin/python" -m uv pip install -q --target "$pyodide_packages" \
        --link-mode copy --only-binary :all: \
        --python-version "$pyodide_python" --python-platform "wasm32-${pyodide_platform%_wasm32}" \
        -c "$root/dev/constraints.txt" "${@:2}"
}

# pyodide_python (SCRIPT | -m MODULE | -c CODE) [ARGUMENT...]: runs Python in Pyodide, and returns
# its exit code. It sees the checkout, the current folder and the packages that were last installed.
# Pyodide has no thread or timer that could end a test that hangs, so the time limit is out here.
pyodide_python() {
    timeout --foreground --verbose 30m \
        "$tools/emscripten/bin/node" "$root/dev/cross/pyodide_python.mjs" \
        "$tools/node_modules/pyodide" "$pyodide_packages" "$root" "$@"
}
