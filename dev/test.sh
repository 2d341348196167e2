#!/usr/bin/env bash
# Runs the tests, after installing what they need and what is missing.
#
#   dev/test.sh            the quick groups, in at most 8 minutes and without root
#   dev/test.sh full       all other groups except those that run only by name
#   dev/test.sh GROUP...   only these groups, with only their own tools
#
# Quick groups:
#   cpp           all C++ test cases, with few seeds for the randomized ones; the unity build
#   python        the Python tests that are not marked slow
#   tour          the first notebook
#   lint          ruff, mypy, clang-format, and the layers of imports and includes
# Full groups:
#   seeds         the C++ test cases with all their seeds
#   slow          the Python tests that are marked slow, and the fuzzers of the file readers
#   docs          the examples in the pages, and all notebooks
#   accuracy      the simulation against recorded measurements and published figures
#   packaging     the installed package, its stubs, plugins, old and new CMake, and the benchmarks
#   mutants       a dozen wrong protocol rules, which the C++ tests must notice
#   instructions  the pinned instruction counts (valgrind)
#   macos         a syntax check of the C++ code for macOS 13.3, with Apple's availability marks
#   browser       ESLint, the debugger and the site (npm, Chromium)
#   wasm          rebuilds the WebAssembly engine (emscripten)
#   servers       real etcd, ZooKeeper and hashicorp/raft; the client under faults (etcd, Java, Go)
#   sanitize      the C++ test cases under AddressSanitizer and UndefinedBehaviorSanitizer (clang)
# Only by name:
#   bindings      some Python tests, with the bindings under the same two sanitizers (gcc)
#   golden        the golden runs with other compilers and optimisation levels (gcc, clang)
#   windows       the wheel for Windows, with the fast Python tests under Wine (MinGW, Wine)
#   platforms     Linux and Wine replay each other's traces, and their speeds are compared
#   debian        the README's two commands on a minimal Debian 13 and testing (debootstrap, root)
#   oldest        the same two commands with g++ 11, CMake 3.22 and Python 3.10
#
# With ELECTIONLAB_WERROR=ON, as in CI, the compiler's warnings are errors.
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings
. dev/cross.sh
. dev/cross/windows.sh
unset PYTHONDONTWRITEBYTECODE  # the tests start Python hundreds of times
export MPLBACKEND=agg

quick=(cpp python tour lint)
full=(seeds slow docs accuracy packaging mutants instructions macos browser wasm servers sanitize)
by_name=(bindings golden windows platforms debian oldest)
# A Mac has no valgrind, /proc, libFuzzer or gcc, and the cross compilers are Linux programs.
linux_only=(instructions servers sanitize "${by_name[@]}")

# --- Steps that several groups share --------------------------------------------------------------

# build_preset NAME [CMAKE_OPTION...]: configures and builds a preset of CMakePresets.json.
build_preset() {
    say "building the C++ tests with the preset $1"
    with_progress "$1-configure" cmake --preset "$@"
    with_progress "$1" cmake --build --preset "$1"
}

build_with_cpp_tests() {
    setup_catch2
    compgen -G 'build/test/_core.*' >/dev/null || rm -f "$venv/.done-package"
    update_package
    build_preset test
}

build_sanitized() { build_preset sanitize "-DCMAKE_CXX_COMPILER=$CLANG"; }

run_ctest() { ctest --preset "$1" -j "$cores" --verbose; }

# Unlike a plain `pytest`, this also runs the tests that are marked slow, unless it is given -m.
# A test that hangs inside the engine runs no signal handler, so a thread enforces the time limit.
run_pytest() {
    setup_test_packages
    setup_package
    python -m pytest -q -n "$cores" --durations 5 --timeout 1200 --timeout-method thread -m "" "$@"
}

# --- The groups -----------------------------------------------------------------------------------

group_cpp() {
    build_with_cpp_tests
    run_ctest test
}

group_python() { run_pytest tests/python -m "not slow"; }

group_tour() { run_pytest -n 0 tests/docs/test_notebooks.py -k 00_tour; }

group_lint() {
    setup_test_packages
    python -m ruff check .
    python -m ruff format --check .
    find cpp tests bench \( -name '*.h' -o -name '*.cpp' \) -print0 |
        xargs -0 clang-format --dry-run --Werror
    python dev/check_includes.py
    PYTHONPATH=python lint-imports --no-cache
    python -m mypy
}

group_seeds() {
    build_with_cpp_tests
    run_ctest all-seeds
}

group_slow() {
    install_group fuzz
    run_pytest tests/python -m slow
    run_pytest tests/fuzz
}

group_docs() {
    install_group docs
    run_pytest --dist loadfile tests/docs  # so that only one worker builds the site
}

group_accuracy() { run_pytest tests/accuracy; }

group_packaging() {
    install_group packaging
    setup_cmake oldest
    setup_cmake newest
    setup_clang
    build_with_cpp_tests
    "$CXX" -std=c++20 -fsyntax-only -Icpp -Ibuild/test/include -Itests/cpp bench/*.cpp
    run_pytest tests/packaging --ignore tests/packaging/test_instructions.py
}

group_mutants() {
    build_with_cpp_tests
    run_pytest tests/mutants
    python tests/mutants/run.py --short --tree build/test --jobs "$cores"
}

group_instructions() {
    setup_valgrind
    run_pytest -n 0 tests/packaging/test_instructions.py
}

group_macos() {
    install_group macos
    build_with_cpp_tests
    python dev/cross/macos.py build/test --jobs "$cores"
}

# These tests often wait for another process, so one more worker keeps the cores busy.
group_browser() {
    install_group docs
    setup_browser
    setup_npm_packages
    NODE_PATH=$root/build/npm/node_modules build/npm/node_modules/.bin/eslint \
        --config dev/eslint.config.cjs python/electionlab/debugger/web
    run_pytest -n $((cores + 1)) --dist loadfile tests/browser
}

group_servers() {
    setup_servers
    run_pytest -n $((cores + 1)) tests/servers
    run_pytest -n 0 tests/client_faults  # both systems at once would overload two cores
}

group_wasm() {
    setup_emscripten
    run_pytest -n 0 tests/wasm
}

group_sanitize() {
    setup_catch2
    setup_clang
    build_sanitized
    run_ctest sanitize
}

# Only the bindings are compiled again, into a copy of the package.
group_bindings() {
    build_with_cpp_tests
    setup_test_packages
    local folder=$root/build/bindings flags=("-fsanitize=address,undefined" -fno-sanitize-recover=all)
    local module includes
    module=$(python -c 'from electionlab import _core; print(_core.__file__)')
    read -ra includes <<<"$(python -m pybind11 --includes)"
    rm -rf "$folder"
    mkdir "$folder"
    cp -r "${module%/*}" "$folder"
    printf '%s\0' "$root"/build/test/CMakeFiles/_core.dir/Unity/*.cxx |
        (cd "$folder" && xargs -0 -n 1 -P "$cores" g++ -std=c++20 -O0 -g1 -fPIC -fvisibility=hidden \
            "${flags[@]}" "${includes[@]}" "-I$root"/{cpp,build/test/include} \
            -DELECTIONLAB_VERSION="\"$(python -c 'import electionlab as e; print(e.__version__)')\"" -c)
    g++ -shared "${flags[@]}" "$folder"/*.o build/test/libelectionlab{,_protocol}.a \
        -o "$folder/electionlab/${module##*/}"
    # Python does not link libstdc++, without which AddressSanitizer cannot intercept exceptions.
    LD_PRELOAD="$(g++ -print-file-name=libasan.so) $(g++ -print-file-name=libstdc++.so)" \
        ASAN_OPTIONS=detect_leaks=0 PYTHONMALLOC=malloc PYTHONPATH=$folder \
        python -m pytest -q --capture sys --timeout 1200 --timeout-method thread -m "not slow" \
        tests/python/{cluster/test_bindings,model/test_user_invariants}.py \
        tests/python/{protocols/test_timeout_policies,tools/test_raft/test_program}.py
}

# run_golden NAME COMPILER FLAGS
run_golden() {
    local tree=build/golden-$1
    with_progress "golden-$1-configure" cmake --preset dev -B "$tree" -DELECTIONLAB_TESTS_TAG=golden \
        "-DCMAKE_CXX_COMPILER=$2" "-DCMAKE_CXX_FLAGS_DEBUG=$3"
    with_progress "golden-$1" cmake --build "$tree"
    ctest --test-dir "$tree" --no-tests=error --verbose --timeout 1800
}

group_golden() {
    setup_catch2
    setup_clang
    run_golden gcc-O0 g++ -O0
    run_golden gcc-O1 g++ "-O1 -Wno-maybe-uninitialized"
    run_golden clang-O3 "$CLANG" "-O3 -DNDEBUG"
}

# The golden runs that Python makes. The C++ tests hold the others.
golden_files=(tests/python/protocols/test_protocols.py tests/python/museum/test_museum.py)
golden="test_runs_match_the_golden_files or test_each_exhibit_is_pinned"

group_windows() {
    local version=3.13 folder=$root/build/windows-venv
    build_windows_wheel "$version"
    # First with only what a student has: the wheel and its dependencies.
    install_in_windows "$folder" "$version" "$wheel"
    in_wine "$folder/Scripts/python.exe" dev/cross/readme_example.py
    (cd "$folder" && in_wine Scripts/electionlab.exe demo)

    build_cross_cpp_tests windows
    ELECTIONLAB_FEW_SEEDS=1 in_wine build/windows/core_tests.exe

    add_windows_test_packages "$folder" "$version"
    # faulthandler needs no GIL, so it prints the stacks of a test that hangs, even in a deadlock.
    local pytest=(in_wine "$folder/Scripts/python.exe" -m pytest -q -p no:cacheprovider
        --timeout 1200 --timeout-method thread -o faulthandler_timeout=300)
    "${pytest[@]}" "${golden_files[@]}" -m "" -k "$golden"
    "${pytest[@]}" -n "$cores" tests/python -m "not slow" -k "not ($golden)"
    # These are slow, but they need what differs most: pipes, wildcards, locks and new processes.
    "${pytest[@]}" -m slow tests/python/cli/test_shell.py tests/python/cli/test_cli.py \
        tests/python/sweeps/test_sweep_executors.py -k "shell or closed_pipe or processes_give"
    "${pytest[@]}" tests/docs/test_docs.py -k "documented_output and README"
}

group_platforms() {
    local folder=build/platforms step
    setup_package
    build_windows_wheel 3.13
    install_in_windows build/windows-venv 3.13 "$wheel"
    rm -rf "$folder"
    for step in save check time time time time time; do
        python -m tests.platforms.exchange "$step" "$folder"
        in_wine build/windows-venv/Scripts/python.exe -m tests.platforms.exchange "$step" "$folder"
    done
    python -m tests.platforms.exchange speed "$folder"
}

group_debian() {
    local run=(bash dev/cross/debian.sh)
    [ "$(id -u)" = 0 ] || run=(sudo "${run[@]}")
    apt_install debootstrap debian-archive-keyring  # also if present, as testing needs new keys
    "${run[@]}" trixie demo test
    "${run[@]}" testing test demo
}

# Ubuntu 22.04 has these versions.
group_oldest() {
    command -v g++-11 >/dev/null || apt_install g++-11
    setup_cmake oldest
    setup_linux_python 3.10
    rm -rf build/oldest
    git clone --quiet . build/oldest
    cd build/oldest
    CXX=g++-11 PYTHON=$tools/linux-3.10/bin/python PATH=$tools/cmake-oldest/cmake/data/bin:/usr/bin:/bin \
        bash dev/cross/readme_commands.sh demo test
}

# --- Running them ---------------------------------------------------------------------------------

among() { [[ " ${*:2} " = *" $1 "* ]]; }
duration() { echo "$(($1 / 60)) min $(($1 % 60)) s"; }

# Starts a command in the background, in a process group of its own so that it can be stopped.
in_background() {
    set -m
    "$@" </dev/null >"$logs/background.log" 2>&1 &
    background=$!
    set +m
}

# The group that needs the result repeats the work if it failed, and then shows the error.
finish_background() {
    [ -z "$background" ] || wait "$background" || true
    background=
}

prepare_python() {
    setup_test_packages
    # These fill the caches of mypy, Python's bytecode and Matplotlib's fonts.
    python -m mypy
    python -c 'import hypothesis, matplotlib.pyplot, pandas, pytest, scipy.stats'
}

# Lowers the priority of this process group, so that it only uses a core that the tests leave idle.
prepare_sanitize() {
    renice -n 19 -p "$BASHPID"
    build_sanitized
}

# The numbers of tests that passed and that were skipped, from the closing lines of pytest and Catch2.
count_passed() {
    { grep -oE '[0-9]+ passed.* in [0-9.]+s|in [0-9]+ test cases?\)' "$1" || true; } |
        awk '{ n += ($1 == "in" ? $2 : $1) } $4 ~ /^skipped/ { skipped += $3 }
            END { if (n) printf "%d test%s, ", n, (n > 1 ? "s" : "")
                  if (skipped) printf "%d do not apply here, ", skipped }'
}

# On a Mac, `full` leaves out the groups that need Linux, and says so at the end.
summary=()
if [ "$system" != Linux ]; then
    portable=() others=()
    for name in "${full[@]}"; do
        if among "$name" "${linux_only[@]}"; then others+=("$name"); else portable+=("$name"); fi
    done
    full=("${portable[@]}")
    summary+=("not run, because they need Linux: ${others[*]}")
    for name in "$@"; do ! among "$name" "${linux_only[@]}" || need_linux "the group $name"; done
fi

[ $# -gt 0 ] || set -- "${quick[@]}"
groups=()
for name in "$@"; do
    if [ "$name" = full ]; then
        groups+=("${full[@]}")
    elif among "$name" "${quick[@]}" "${full[@]}" "${by_name[@]}"; then
        groups+=("$name")
    else
        fail "no group '$name'; choose full, or any of: ${quick[*]} ${full[*]} ${by_name[*]}"
    fi
done

setup_build
mkdir -p "$logs"
export ELECTIONLAB_TEST_SITE=$root/build/test-site
rm -rf "$ELECTIONLAB_TEST_SITE"{,.unfinished}
background=
trap '[ -z "$background" ] || kill -- "-$background" 2>/dev/null || true' EXIT

# Work for one core only is done beside the other groups, where it costs less time.
if [ "${groups[0]}" = cpp ] && among lint "${groups[@]}"; then
    in_background prepare_python
    needed_by="python tour lint ${full[*]}"
elif [ "${groups[0]}" != sanitize ] && among sanitize "${groups[@]}"; then
    setup_catch2
    setup_clang
    in_background prepare_sanitize
    needed_by=sanitize
fi

failed=0
for name in "${groups[@]}"; do
    say "$name"
    began=$SECONDS
    if among "$name" "${needed_by:-}"; then finish_background; fi
    # Bash ignores `set -e` in a command whose status is tested, so the status is read afterwards.
    set +e
    (set -e; "group_$name") 2>&1 | tee "$logs/$name.log"
    status=$?
    set -e
    took=$(duration $((SECONDS - began)))
    if [ "$status" = 0 ]; then
        summary+=("passed: $name ($(count_passed "$logs/$name.log")$took)")
    else
        summary+=("FAILED: $name (see $logs/$name.log; again: bash dev/test.sh $name)")
        failed=1
    fi
done

# left_out COMMAND GROUP...: names the groups that did not run, and the command that runs them.
left_out() {
    local name others=()
    for name in "${@:2}"; do among "$name" "${groups[@]}" || others+=("$name"); done
    [ ${#others[@]} = 0 ] || summary+=("left out: ${others[*]}" "  run them with: $1")
}
left_out "bash dev/test.sh" "${quick[@]}"
left_out "bash dev/test.sh full" "${full[@]}"
say "finished in $(duration "$SECONDS")"
printf '%s\n' "${summary[@]}"
exit "$failed"
