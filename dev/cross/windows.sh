#!/usr/bin/env bash
# Runs CPython for Windows under Wine. Other scripts source this file after dev/cross.sh.

wine_prefix=$tools/wine

setup_wine() {
    command -v wine >/dev/null || apt_install wine wine64
    export WINEPREFIX=$wine_prefix WINEDEBUG=-all
    # NumPy needs functions that only Microsoft's ucrtbase has, which lies beside python.exe. Python
    # crashes in Wine's WMI (wbemprox), and does without it. Wine's desktop (explorer) would keep
    # the pipes of the process that starts it open. The others would open dialogs or change menus.
    export WINEDLLOVERRIDES="ucrtbase=n,b;wbemprox,explorer.exe,mscoree,mshtml="
    WINEDLLOVERRIDES+=";winemenubuilder.exe,winedbg.exe="
    [ ! -e "$WINEPREFIX/.done" ] || return 0
    say "making a Wine prefix"
    in_wine winecfg -v win10
    # Modules that are written in Rust need this library, which Wine has only since version 8.15.
    local library=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
    if [ ! -e "$library" ]; then
        setup_mingw
        x86_64-w64-mingw32-g++-posix -shared -static -s -o "$library" -x c++ - <<'END'
#include <windows.h>
#include <ntsecapi.h>
extern "C" __declspec(dllexport) BOOL ProcessPrng(BYTE* to, SIZE_T n) { return RtlGenRandom(to, n); }
END
    fi
    touch "$WINEPREFIX/.done"
}

# in_wine PROGRAM [ARGUMENT...]: runs a Windows program, and returns its exit code. Afterwards it
# stops Wine's server, and with it every process that the program has left behind.
in_wine() (
    set -o pipefail
    trap 'wineserver -k || true' EXIT
    # Python does not start under Wine if a standard stream is a file, so each gets a pipe. The
    # variables that describe the host's Python would mislead that of Windows.
    { : | env -u PYTHONPATH -u PYTHONHOME wine "$@" 2>&1 >&3 3>&- | cat >&2; } 3>&1 | cat
)

# pip_for_windows PYTHON_VERSION COMMAND REQUIREMENT...: runs the host's pip, which knows the way to
# the index. It evaluates markers for the Python that runs it. So that Python has the same version,
# and the packages that only Windows needs are named here.
pip_for_windows() {
    setup_linux_python "$1"
    PIP_ROOT_USER_ACTION=ignore "$tools/linux-$1/bin/python" -m pip "${@:2}" colorama tzdata -q \
        -c "$root/dev/constraints.txt" --platform win_amd64 --only-binary :all:
}

# install_in_windows FOLDER PYTHON_VERSION REQUIREMENT...: makes an empty virtual environment, and
# installs wheels or packages into it with the pip of Windows. To run its Python:
#     in_wine FOLDER/Scripts/python.exe ARGUMENT...
install_in_windows() {
    local downloads=$tools/windows-downloads base=$tools/windows-$2
    setup_wine
    setup_windows_python "$2"
    say "installing into Python $2 for Windows: ${*:3}"
    pip_for_windows "$2" download --dest "$downloads" "${@:3}"
    # Wine 8 lacks this function of Windows, and shutil does without it.
    echo 'import _winapi; vars(_winapi).pop("CopyFile2", None)' >"$base/Lib/sitecustomize.py"
    rm -rf "$1"
    in_wine "$base/python.exe" -m venv --without-pip "$1"
    in_wine "$base/python.exe" -m pip --isolated --python "$1" install -q --no-compile --no-index \
        --find-links "$downloads" -c "$root/dev/constraints.txt" "${@:3}"
}

# add_windows_test_packages FOLDER PYTHON_VERSION: lets that environment import what the tests need.
# The host unpacks these packages once, because pip takes minutes for them under Wine.
add_windows_test_packages() {
    # By the folder's name, a sweep tells installed packages from the user's own code.
    local packages=$tools/windows-$2-tests/site-packages
    [ -d "$packages" ] || rm -f "$venv/.done-windows-$2"
    once "windows-$2" unpack_for_windows "$2" "$packages" --group test
    echo "Z:$packages" >"$1/Lib/site-packages/test-packages.pth"
}

unpack_for_windows() {
    rm -rf "$2"
    pip_for_windows "$1" install --no-compile --target "${@:2}"
}
