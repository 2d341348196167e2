#!/usr/bin/env bash
# What dev/demo.sh and dev/test.sh need, installed only where it is missing: Python with headers,
# a C++20 compiler, CMake and Ninja, and the checkout's own environment in .venv. Everything that pip
# can bring comes from pip; only the rest comes from apt, with sudo if need be. On a Mac, the script
# names the commands that install the rest. It must also work with a Mac's bash 3.2 and BSD tools.
#
# demo.sh and test.sh source this file and call the functions. Run by hand, it installs electionlab
# into .venv; with --edit, it does so for contributors: edits in Python count at once, and the tools
# that docs/CONTRIBUTING.md names are there.
#
# Bash cannot run a script with Windows line endings, except for lines that end in a comment. So
# every line up to this repair does, also in the scripts that source this file.
[ "${BASH##*/}" = bash ] || exec bash "$0" "$@"  # if it was started with sh
if grep -q $'\r' "${BASH_SOURCE[0]}"; then #
    echo "== changing the line endings of the scripts in dev/ from CR LF to LF" #
    find "$(dirname "${BASH_SOURCE[0]}")" -name '*.sh' -exec perl -pi -e 's/\r$//' {} + #
    grep -q $'\r' "${BASH_SOURCE[0]}" || exec "$BASH" "$0" "$@" #
    exit 1 #
fi #

set -euo pipefail
trap 'exit 130' INT  # pip and Ninja report Ctrl-C as an ordinary failure

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
venv=$root/.venv
PYTHON=$(command -v "${PYTHON:-}" || echo "${PYTHON:-}")  # before .venv is on the PATH
cd "$root"
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_USER=0
logs=$root/build/logs
debian=$root/build/debian
export PATH="$venv/bin:$root/build/conda/bin:$PATH:$debian/usr/bin"
export CMAKE_PREFIX_PATH="${CMAKE_PREFIX_PATH:+$CMAKE_PREFIX_PATH:}$debian/usr"
system=$(uname -s)
if [ "$system" = Darwin ] && command -v brew >/dev/null; then
    CMAKE_PREFIX_PATH=$CMAKE_PREFIX_PATH:$(brew --prefix)  # for Catch2
fi

if [ -z "${CMAKE_CXX_COMPILER_LAUNCHER:-}" ] && command -v ccache >/dev/null; then
    # With CCACHE_BASEDIR, a build could get the precompiled header of another checkout.
    export CMAKE_CXX_COMPILER_LAUNCHER=ccache
    export CCACHE_SLOPPINESS=pch_defines,time_macros  # or it keeps nothing of precompiled headers
fi

say() { printf '== %s\n' "$*"; }

fail() {
    printf 'error: %s\n' "$*" >&2
    exit 1
}

case $system in
MINGW* | MSYS* | CYGWIN*)
    fail "this script needs Linux or macOS. On Windows, run it in WSL (wsl --install), or install" \
        "a wheel with pip as docs/guides/installation.md describes."
    ;;
esac
[[ $root != *[][:\;\$\"\`\\]* ]] ||
    fail "cannot build in $root. Move or rename it, so that its path has none of" '[ ] : ; $ " ` \'
[ -w "$root" ] ||
    fail "cannot build in $root, because you cannot write to it. Make a copy, and start again there:" \
        $'\n'"  cp -R \"$root\" ~/my-electionlab && chmod -R u+w ~/my-electionlab && cd ~/my-electionlab"

# locked COMMAND...: waits until no other script installs or builds in this clone. A Mac lacks flock.
locked() {
    mkdir -p "$logs"
    {
        ! command -v flock >/dev/null || flock -n 9 ||
            { say "waiting for another script in this folder" && flock 9; } || true
        "$@" 9>&-
    } 9>"$logs/lock"
}

# need_linux WHAT: ends the script on a Mac.
need_linux() {
    [ "$system" = Linux ] || fail "$1 needs Linux; on a Mac, use a Linux container or virtual machine"
}

# mac_remedies PACKAGE...: prints the commands that give a Mac what these Debian packages contain.
mac_remedies() {
    local package
    for package in "$@"; do
        case $package in
        g++ | clang | libclang-rt-*) echo "  xcode-select --install" ;;
        python3*) echo "  brew install python" ;;
        chromium | fonts-*) echo "  brew install --cask google-chrome" ;;
        *) echo "  brew install $package" ;;
        esac
    done | sort -ru  # Homebrew itself needs Xcode's tools, so they come first
}

# apt_install PACKAGE...: the package lists are fetched again only if the install fails without.
apt_install() {
    local sudo=()
    [ "$system" != Darwin ] ||
        fail "tools are missing or too old. Install them, and start again (brew comes from" \
            "https://brew.sh):"$'\n'"$(mac_remedies "$@")"
    command -v apt-get >/dev/null ||
        fail "these packages (named as in Debian) are missing, and there is no apt-get: $*"
    if [ "$(id -u)" != 0 ]; then
        if command -v sudo >/dev/null && { sudo -n true 2>/dev/null || [ -t 0 ]; }; then
            sudo=(sudo)
        else
            fail "these packages are missing; install them as root and start again:" \
                "apt-get install $*"
        fi
    fi
    local install=(${sudo[@]+"${sudo[@]}"} env DEBIAN_FRONTEND=noninteractive
        apt-get -qq -o DPkg::Lock::Timeout=300 -o Dpkg::Use-Pty=0
        install -y --no-install-recommends "$@")
    say "installing with apt-get: $*"
    "${install[@]}" >/dev/null 2>&1 && return
    ${sudo[@]+"${sudo[@]}"} apt-get -qq update || true
    "${install[@]}" >/dev/null || fail "apt-get could not install: $*"
}

is_python() {
    command -v "$1" >/dev/null &&
        "$1" -c 'import sys; sys.exit(sys.version_info < (3, 10))' >/dev/null 2>&1
}

# Prints the first Python that is new enough, or nothing. For a venv, that is its base.
find_python() {
    local candidate
    for candidate in "${PYTHON:-python3}" python3 python3.{15..10}; do
        if is_python "$candidate"; then
            "$candidate" -c 'import os, sys; print(os.path.realpath(sys.executable))'
            return
        fi
    done
}

has_headers() {
    "$1" -c 'import os, sys, sysconfig
sys.exit(not os.path.exists(os.path.join(sysconfig.get_path("include"), "Python.h")))'
}

is_cxx20() {
    command -v "$1" >/dev/null && printf '%s\n' '#include <compare>' '#include <concepts>' \
        '#include <span>' 'int main() { return static_cast<int>(std::span<int>{}.size()); }' |
        "$1" -std=c++20 -x c++ - -o /dev/null >/dev/null 2>&1
}

# Prints the first of these compilers that builds C++20, or nothing.
first_cxx20() {
    local candidate
    for candidate in "$@"; do
        if is_cxx20 "$candidate"; then
            command -v "$candidate"
            return
        fi
    done
}

find_cxx() { first_cxx20 ${CXX:-} g++ g++-{14,13,12,11} c++ clang++ clang++-{19,18,17,16,15,14}; }

has_venv() { is_python "$venv/bin/python" && "$venv/bin/python" -m pip --version >/dev/null 2>&1; }

# Prints why the existing .venv cannot be used, or nothing.
venv_problem() {
    local base='import sys; print(sys.base_prefix, sys.version)'
    if ! is_python "$venv/bin/python"; then
        echo "has no working Python 3.10 or newer"
    elif [ ! -d "$venv/conda-meta" ] && ! (. "$venv/bin/activate" && [ "$VIRTUAL_ENV" -ef "$venv" ]); then
        echo "was made in another folder, or is incomplete"
    elif [ -n "$PYTHON" ] && [ "$("$PYTHON" -c "$base")" != "$(python -c "$base")" ]; then
        echo "has another Python than PYTHON=$PYTHON"
    fi
} 2>/dev/null

# make_venv PYTHON: adds what .venv lacks, and is true if it has a working pip afterwards. Debian
# splits ensurepip off; an installed pip or virtualenv does as well.
make_venv() {
    rm -f "$venv"/.done-*  # whatever has removed pip, such as `uv sync`, has removed more
    {
        [ -e "$venv" ] || "$1" -m venv --without-pip "$venv"
        "$venv/bin/python" -m ensurepip --default-pip || "$1" -m virtualenv "$venv" ||
            "$1" -m pip --python "$venv/bin/python" install pip
    } >"$logs/venv.log" 2>&1
    has_venv
}

# What apt has to bring, asked for in one go: Python, its headers and venv, and a compiler.
setup_system() {
    local python version problem old missing=()
    [ -z "$PYTHON" ] || is_python "$PYTHON" || fail "PYTHON=$PYTHON: must be Python 3.10 or newer"
    mkdir -p "$logs"
    if [ -e "$venv" ] && problem=$(venv_problem) && [ -n "$problem" ]; then
        old=.venv-old-$(date +%Y%m%d-%H%M%S)
        say ".venv $problem. It is kept as $old, and the new one lacks the packages that you added."
        mv "$venv" "$old" && hash -r
    fi
    # CMake remembers the paths of the clone and of Python.
    [ -e "$venv" ] || rm -f build/*/{,_deps/*/}CMakeCache.txt
    python=$(find_python)
    if [ -z "$python" ]; then
        missing+=(python3 python3-venv python3-dev)
    else
        version=$("$python" -c 'import sys; print("python%d.%d" % sys.version_info[:2])')
        if ! has_venv; then
            say "setting up .venv with $("$python" --version)"
            make_venv "$python" || missing+=("$version-venv")
        fi
        has_headers "$python" || missing+=("$version-dev")
    fi
    [ -n "$(find_cxx)" ] || missing+=(g++)

    if [ ${#missing[@]} -gt 0 ]; then
        apt_install "${missing[@]}"
        python=$(find_python)
        [ -n "$python" ] || fail "Python 3.10 or newer is needed; found: $(python3 --version 2>&1)"
        has_venv || make_venv "$python" || fail "$python cannot set up .venv; see $logs/venv.log"
    fi
    CXX=$(find_cxx)
    [ -n "$CXX" ] || fail "a C++20 compiler is needed: g++ 11 or clang++ 14, or newer"
    export CXX
}

# once NAME COMMAND...: runs the command unless it succeeded before with this NAME, and with the
# same dependencies and pins.
once() {
    local stamp=$venv/.done-$1 pins
    shift
    pins="$(cat pyproject.toml dev/constraints.txt | cksum) ${ELECTIONLAB_STRICT_PINS:-} $*"
    if [ "$(cat "$stamp" 2>/dev/null)" != "$pins" ]; then
        "$@" && printf '%s\n' "$pins" >"$stamp"
    fi
}

# run_pip ARGUMENT...: installs into .venv. The large libraries would take an hour to compile.
run_pip() {
    # Python compiles a module when it is first imported, and most installed modules never are.
    local bytecode=--no-compile
    [ -z "${PYTHONDONTWRITEBYTECODE:-}" ] || bytecode=--compile  # then it would do so every time
    "$venv/bin/python" -m pip install $bytecode --prefer-binary \
        --only-binary numpy,scipy,pandas,matplotlib,pyarrow "$@"
}

# pip_install ARGUMENT...: prefers the pinned versions. ELECTIONLAB_STRICT_PINS=ON insists on them.
pip_install() {
    local log=$logs/pip.log
    say "pip install $*"
    run_pip -c dev/constraints.txt "$@" >"$log" 2>&1 || {
        [ "${ELECTIONLAB_STRICT_PINS:-}" != ON ] &&
            say "pip failed with the pinned versions, so it tries those that pyproject.toml allows" &&
            run_pip "$@" >"$log" 2>&1
    } || fail "pip failed:"$'\n'"$(tail -n 5 "$log")"$'\n'"Check the network and the free disk" \
        "space. If a library has no wheel for $(python --version) yet, choose another Python:" \
        "PYTHON=/path/to/python bash $0"
    sed -n '/uninstalled pip-/d; s/^ *Successfully uninstalled/   this has replaced/p' "$log"
}

# install_group NAME: installs a dependency group of pyproject.toml.
install_group() { once "$1" pip_install --group "$1"; }

# install_list KEY: installs the list `KEY = [...]` of pyproject.toml, which has an entry per line.
install_list() {
    sed -n "/^$1 = /,/^]/s/^ *\"\(.*\)\",.*/\1/p" pyproject.toml >"build/$1.txt"
    once "$1" pip_install -r "build/$1.txt"
}

# Python, compiler, CMake and Ninja. This sets $jobs, the number of compilers or test workers.
setup_build() {
    locked setup_system
    locked once pip pip_install "pip>=25.1"  # the first that knows --group
    locked install_list requires
    at_least 3.22 cmake --version || locked pip_install "cmake>=3.22"
    # Before 1.13, Ninja misreads paths with these signs, and compiles everything each time.
    { command -v ninja >/dev/null && [[ $root != *[\'\&?]* ]]; } || locked once ninja pip_install ninja
    hash -r
    jobs=$(cmake -P cpp/cmake/jobs.cmake)
    export CMAKE_BUILD_PARALLEL_LEVEL=$jobs
    say "jobs at a time: $jobs (to change that, set ELECTIONLAB_JOBS)"
}

# The libraries that the package needs at run time.
setup_dependencies() { install_list dependencies; }

# --- The tools of the tests: a script installs each when it first needs it ---------------------------

# unpack_debian PACKAGE: unpacks a package of Debian or Ubuntu below build/debian. Unlike an
# installation, this needs no root and starts no service.
unpack_debian() (
    command -v apt-get >/dev/null || return 1
    mkdir -p "$debian"/apt/lists/partial
    cd "$debian/apt"
    local own_lists=(-o "Dir::State::lists=$PWD/lists" -o "Dir::Cache=$PWD")
    {
        apt-get -qq download "$1" ||
            { apt-get -qq "${own_lists[@]}" update && apt-get -qq "${own_lists[@]}" download "$1"; }
    } >/dev/null 2>&1 && dpkg -x "$1"_*.deb "$debian" && rm "$1"_*.deb
)

# from_conda_forge SPEC: installs a program below build/conda, if micromamba or conda is present.
from_conda_forge() {
    local conda action=create
    conda=$(command -v micromamba || command -v conda) || return 1
    [ ! -d build/conda/conda-meta ] || action=install
    say "installing from conda-forge: $1"
    "$conda" "$action" -q -y -p "$root/build/conda" --override-channels -c conda-forge "$1" >/dev/null
    hash -r
}

# at_least VERSION COMMAND...: true if the first version that the command prints is that new.
at_least() {
    local found
    found=$("${@:2}" 2>/dev/null | grep -oE '[0-9]+\.[0-9]+' | sed -n 1p) || return 1
    [ "$(printf '%s\n' "$1" "$found" | sort -V | sed -n 1p)" = "$1" ]
}

has_catch2() {
    [ -n "$(find {/usr,/usr/local,"$debian"/usr}/include/catch2 -maxdepth 1 \
        -name 'catch*.hpp' 2>/dev/null)" ]
}

# Newer systems keep the headers in libcatch2-dev. If neither package can be had, CMake downloads
# Catch2 from its makers.
setup_catch2() {
    has_catch2 || unpack_debian catch2 || true
    has_catch2 || unpack_debian libcatch2-dev || true
}

can_sanitize() {
    echo 'int main() {}' |
        "$1" -fsanitize=address,undefined -x c++ - -o /dev/null >/dev/null 2>&1
}

find_clang() { first_cxx20 clang++ clang++-{19,18,17,16,15,14}; }

setup_clang() {
    [ -n "$(find_clang)" ] || apt_install clang
    CLANG=$(find_clang)
    [ -n "$CLANG" ] || fail "clang++ 14 or newer is needed"
    # Debian keeps the sanitizers' run-time part in a package of its own, one per major version.
    can_sanitize "$CLANG" || apt_install "libclang-rt-$("$CLANG" -dumpversion | cut -d. -f1)-dev"
    can_sanitize "$CLANG" || fail "$CLANG cannot link -fsanitize=address,undefined"
    export CLANG
}

setup_emscripten() { command -v em++ >/dev/null || apt_install emscripten; }

setup_valgrind() { command -v valgrind >/dev/null || apt_install valgrind; }

# setup_cmake NAME: installs the `oldest` CMake that the project admits, or the `newest` that it was
# tried with. The programs are then in build/tools/cmake-NAME/cmake/data/bin.
setup_cmake() {
    local oldest=3.22.1 newest=4.5.1 folder=build/tools/cmake-$1
    [ -d "$folder/cmake-${!1}.dist-info" ] ||
        "$venv/bin/python" -m pip install -q --upgrade --target "$folder" "cmake==${!1}"
}

find_chromium() {
    local candidate
    for candidate in chromium chromium-browser google-chrome \
        {,"${HOME:-}"}"/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"; do
        if command -v "$candidate"; then return; fi
    done
    return 1
}

runs_chromium() { CHROMIUM=$(find_chromium) && "$CHROMIUM" --version >/dev/null 2>&1; }

# Playwright drives the system's browser, so that none is fetched from elsewhere. Ubuntu's package
# only fetches a snap, which not every machine can run: then Playwright fetches a browser of its own.
setup_browser() {
    install_group browser
    runs_chromium || (apt_install chromium fonts-dejavu-core) || true
    if ! runs_chromium; then
        "$venv/bin/python" -m playwright install --with-deps chromium ||
            fail "Chromium is needed for the tests in tests/browser"
        CHROMIUM=$("$venv/bin/python" -c 'from playwright.sync_api import sync_playwright
with sync_playwright() as play: print(play.chromium.executable_path)')
    fi
    export CHROMIUM
}

# Playwright can drive only a Firefox of its own, so Mozilla's Marionette drives Debian's. Other
# systems lack that package, and skip its tests.
setup_firefox() {
    install_group firefox
    command -v firefox-esr >/dev/null || (apt_install firefox-esr) || true
}

# axe-core finds what makes a page hard to use with a keyboard, a screen reader or weak eyes.
# ESLint checks the JavaScript. Its version 9 is the last that runs on Debian 12's Node.js 18.
setup_npm_packages() {
    local packages=(axe-core@4.14.1 {eslint,@eslint/js}@9.39.1 eslint-plugin-import@2.32.0
        globals@16.5.0)
    command -v npm >/dev/null || apt_install npm
    at_least 18.18 node --version || fail "ESLint needs Node.js 18.18 or newer"
    [ "$(cat build/npm/installed 2>/dev/null)" != "${packages[*]}" ] || return 0
    say "installing from npm: ${packages[*]}"
    npm install --loglevel error --no-audit --no-fund --no-save --ignore-scripts \
        --prefix "$root/build/npm" "${packages[@]}"
    echo "${packages[*]}" >build/npm/installed
}

has_etcd() { at_least 3.4 etcd --version && at_least 3.4 etcdctl version; }

setup_etcd() {
    command -v etcd >/dev/null || unpack_debian etcd-server || true
    command -v etcdctl >/dev/null || unpack_debian etcd-client || true
    has_etcd || from_conda_forge etcd || true  # Ubuntu 22.04 has only 3.3
    has_etcd ||
        fail "etcd and etcdctl 3.4 or newer are needed on the PATH: apt-get install etcd-server" \
            "etcd-client (Debian), or conda install -c conda-forge etcd"
}

# Debian's Go is too old.
setup_go() {
    at_least 1.26 go version || from_conda_forge "go-nocgo=1.26" || true
    at_least 1.26 go version ||
        fail "Go 1.26 or newer is needed on the PATH: get it from https://go.dev/dl, or install" \
            "micromamba or conda and start again"
}

# Most tests use the jars from Maven Central, which Ivy or Maven downloads. The test of the guide
# "A leader for my service" starts Debian's ZooKeeper, as its readers do.
setup_zookeeper() {
    local missing=() install=("$venv/bin/python" -m bench.servers.harness.install zookeeper)
    setup_package
    command -v java >/dev/null || missing+=(default-jre-headless)
    [ -e /usr/share/java/ivy.jar ] || command -v mvn >/dev/null || missing+=(ivy)
    [ -e /usr/share/java/zookeeper.jar ] || missing+=(libzookeeper-java)
    command -v openssl >/dev/null || missing+=(openssl)
    [ ${#missing[@]} = 0 ] || apt_install "${missing[@]}"
    "${install[@]}" || "${install[@]}"  # a download may fail once
}

# Celery needs a broker. Debian's redis-server is only unpacked, because installing it would start a
# service. It is a link to a program of redis-tools, whose libraries must be installed.
setup_daemons() {
    install_group daemons
    ! command -v redis-server >/dev/null || return 0
    apt_install redis-tools
    { unpack_debian redis-tools && unpack_debian redis-server; } ||
        fail "redis-server is needed on the PATH"
}

setup_servers() {
    setup_etcd
    setup_go
    setup_zookeeper
    install_group servers
}

# --- The package ----------------------------------------------------------------------------------

# A number that changes whenever a file does that the package is built from.
sources_sum() {
    find CMakeLists.txt pyproject.toml LICENSE README.md cpp python notebooks/*.ipynb \
        docs/teaching docs/guides/installation.md docs/images/thumbnails \
        dev/constraints.txt -type f ! -name '*.pyc' -print0 |
        LC_ALL=C sort -z | xargs -0 cksum | cksum
}

# with_progress NAME COMMAND...: runs a build, and shows only its progress. The whole output goes to
# build/logs/build-NAME.log. If the build fails, this shows the first errors and ends the script.
with_progress() {
    local log=$logs/build-$1.log
    mkdir -p "$logs"
    NINJA_STATUS='[%f/%t] ' "${@:2}" 2>&1 | tee "$log" | show_steps && return
    # After Ninja has stopped, pip only adds that a subprocess failed.
    grep -E -m 3 -B 2 -A 6 'error:|CMake Error|undefined reference' \
        <(sed '/ninja: build stopped/q' "$log" | cut -c -400) >&2 || tail -n 40 "$log" >&2
    fail "the build failed; its whole output is in $log"$'\n'"To start afresh, remove $root/build"
}

# Counts the steps on one line, which grows.
show_steps() {
    local line begun='' step='\[([0-9]+)/([0-9]+)\] (Building|Linking)'
    while IFS= read -r line; do
        [[ $line =~ $step ]] || continue
        [ -n "$begun" ] || printf '   of %d steps, done:' "${BASH_REMATCH[2]}"
        begun=yes
        printf ' %d' "${BASH_REMATCH[1]}"
    done
    [ -z "$begun" ] || echo
}

# build_package PIP_OPTION...: builds the package and installs it without its dependencies. It uses
# the tree of the CMake preset `test`, so the demo and the tests share one compiled engine. Build
# isolation would empty that tree.
build_package() {
    say "building electionlab into .venv (the first time, this takes a few minutes)"
    rm -f "$venv/.done-package"
    CMAKE_GENERATOR=Ninja with_progress package run_pip -v --no-build-isolation --no-deps \
        -C build-dir=build/test -C "cmake.define.ELECTIONLAB_WERROR=${ELECTIONLAB_WERROR:-OFF}" "$@"
}

# Builds the package, unless it is installed and no source has changed.
update_package() {
    local stamp=$venv/.done-package sum
    sum=$(sources_sum)
    if [ "$(cat "$stamp" 2>/dev/null)" = "$sum" ] &&
        "$venv/bin/python" -m pip show -q electionlab 2>/dev/null; then
        return
    fi
    build_package .
    printf '%s\n' "$sum" >"$stamp"
}

# in_background OUTPUT COMMAND...: starts a process group of its own, which ends with the script.
in_background() {
    trap stop_background EXIT
    set -m
    "${@:2}" </dev/null >"$1" 2>&1 &
    background=$!
    set +m
}

stop_background() {
    [ -z "${background:-}" ] || { kill -- "-$background" && wait "$background"; } 2>/dev/null || true
    background=
}

# install_while INSTALL BUILD...: downloads libraries while the engine compiles. If that fails, the
# build ends at once. Its output waits in a pipe, so that the lines of the two do not mix.
install_while() {
    local pipe
    pipe=$(mktemp -u) && mkfifo "$pipe"
    in_background "$pipe" "${@:2}"
    { rm "$pipe"; "$1"; cat <&8; } 8<"$pipe"
    wait "$background"
    background=
}

setup_package() { locked install_while setup_dependencies update_package; }

if [ "${BASH_SOURCE[0]}" = "$0" ]; then
    setup_build
    if [ "${1:-}" = --edit ]; then
        setup_dependencies
        install_group dev
        setup_catch2
        build_package -e .
        say "try: .venv/bin/pytest tests/python/traces/test_trace.py"
    else
        setup_package
        say "electionlab is installed: .venv/bin/electionlab --help"
    fi
fi
