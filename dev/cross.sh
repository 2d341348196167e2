#!/usr/bin/env bash
# Builds wheels for Linux and Windows on one Linux machine. Other scripts source this file
# after dev/setup.sh. The tools come from apt and conda-forge, and are kept in build/tools.

tools=$root/build/tools
wheels=$root/build/wheels
# The versions that pyproject.toml lists among its classifiers.
all_pythons=($(sed -n 's/.*:: Python :: \(3\.[0-9]*\)".*/\1/p' pyproject.toml))
oldest_python=${all_pythons[0]} newest_python=${all_pythons[${#all_pythons[@]} - 1]}

# conda_environment NAME PLATFORM SPEC...: installs packages of conda-forge into build/tools/NAME.
conda_environment() {
    local conda prefix=$tools/$1
    need_linux "building wheels with dev/cross.sh"
    [ "$(cat "$prefix/.done" 2>/dev/null)" != "$*" ] || return 0
    conda=$(command -v micromamba || command -v conda) ||
        fail "${*:3} comes from conda-forge; install micromamba or conda, and start again"
    say "installing from conda-forge for $2: ${*:3}"
    rm -rf "$prefix"
    CONDA_SUBDIR=$2 "$conda" create -q -y -p "$prefix" --override-channels -c conda-forge "${@:3}" \
        >/dev/null || fail "${conda##*/} could not install ${*:3} for $2"
    echo "$*" >"$prefix/.done"
}

setup_linux_python() { conda_environment "linux-$1" linux-64 "python=$1"; }

setup_windows_python() {
    local prefix=$tools/windows-$1
    conda_environment "windows-$1" win-64 "python=$1"
    # Before Python 3.13, an installer that runs on Linux puts pip where Linux would look for it.
    if [ -d "$prefix/lib/python$1/site-packages" ]; then
        cp -R "$prefix/lib/python$1/site-packages" "$prefix/Lib"
        rm -r "${prefix:?}/lib"
    fi
}

setup_mingw() {
    need_linux "building the Windows wheel"
    command -v x86_64-w64-mingw32-g++-posix >/dev/null || apt_install g++-mingw-w64-x86-64-posix
    command -v ld.lld >/dev/null || apt_install lld
}

# build_wheel TREE PYTHON_VERSION PLATFORM_TAG MODULE_SUFFIX HEADERS [OPTION...]: builds a wheel in
# build/TREE, and writes it to build/wheels. All Python versions share one tree, so that only the
# bindings are compiled again. An option is for CMake (-D...) or a setting of scikit-build-core.
build_wheel() {
    local tag=cp${2/./} tree=$root/build/$1 option settings=()
    for option in "-DPYTHON_MODULE_EXTENSION=$4" "-DPython_INCLUDE_DIR=$5" "${@:6}" \
        -DPYBIND11_USE_CROSSCOMPILING=ON -DPYTHON_IS_DEBUG=OFF -DPYTHON_MODULE_DEBUG_POSTFIX= \
        "-Dpybind11_DIR=$("$venv/bin/python" -m pybind11 --cmakedir)"; do
        if [[ $option = -D* ]]; then option=cmake.args=$option; fi
        settings+=(-C "$option")
    done
    say "building the wheel $tag-$3"
    rm -f "$tree/CMakeCache.txt" "$wheels"/electionlab-*-"$tag-$3.whl"
    with_progress "$1" env -u CXX "$venv/bin/python" -m pip wheel -v --no-deps \
        --no-build-isolation --wheel-dir "$wheels" -C "build-dir=$tree" -C cmake.python-hints=false \
        -C "wheel.tags=$tag-$tag-$3" "${settings[@]}" "$root"
    wheel=$(echo "$wheels"/electionlab-*-"$tag-$3.whl")
}

# Each of these sets $wheel to the file that it has built.

build_linux_wheel() {
    setup_linux_python "$1"
    build_wheel linux "$1" linux_x86_64 ".cpython-${1/./}-x86_64-linux-gnu.so" \
        "$tools/linux-$1/include/python$1" -DCMAKE_SYSTEM_NAME=Linux "-DCMAKE_CXX_COMPILER=$CXX" \
        "-DPython_ROOT_DIR=$tools/linux-$1" -DPython_FIND_VIRTUALENV=STANDARD
}

build_windows_wheel() {
    setup_mingw
    setup_windows_python "$1"
    # The module contains parts of MinGW's run-time libraries, whose licences ask for a notice.
    local notice=/usr/share/doc/mingw-w64-common/copyright
    build_wheel windows "$1" win_amd64 ".cp${1/./}-win_amd64.pyd" "$tools/windows-$1/include" \
        "-DPython_LIBRARY=$tools/windows-$1/libs/python${1/./}.lib" \
        "-DCMAKE_TOOLCHAIN_FILE=$root/cpp/cmake/mingw_toolchain.cmake" \
        "wheel.force-include.$notice=electionlab/lib/LICENSE.mingw-w64"
}

# build_cross_cpp_tests TREE: adds the C++ tests to the tree of a wheel, so that they test the same
# compiled engine. Catch2 2 is one header. Catch2 3 must be cross-compiled, so CMake downloads it.
build_cross_cpp_tests() {
    local found=()
    [ -d "$debian/usr/include/catch2" ] || unpack_debian catch2 || true
    [ ! -e "$debian/usr/include/catch2/catch.hpp" ] || found=("-DCMAKE_FIND_ROOT_PATH=$debian")
    cmake "build/$1" --log-level=WARNING -DELECTIONLAB_{TESTS,FETCH_CATCH2}=ON "${found[@]}" \
        "-DELECTIONLAB_TESTS_FLAGS=-O0 -DCATCH_CONFIG_FAST_COMPILE"
    cmake --build "build/$1" -j "$jobs" --target core_tests
}
