#!/usr/bin/env bash
# Runs the tests, after installing what they need and what is missing.
#
#   dev/test.sh            the quick groups: does the lab work on this machine?
#   dev/test.sh full       what CI adds to them; of the long tests, only a fixed part
#   dev/test.sh all        every test of every group, before a release
#   dev/test.sh GROUP...   every test of these groups, with only their own tools
#
# Quick groups:
#   cpp           a part of the C++ tests: the engine, the six families and all scenarios
#   python        a part of the Python tests: the three uses, the command line, the golden runs
#   tour          the first notebook
# Groups of `full`:
#   lint          ruff, mypy, clang-format, and the layers of imports and includes
#   seeds         all C++ tests, with all their seeds; the unity build
#   slow          the other tests in tests/python, and the fuzzers of the file readers
#   docs          the examples in the pages, and all notebooks
#   lowest        the lowest versions that pyproject.toml allows: in CI the README and the quick
#                 Python tests; otherwise also the build, all other Python tests and the notebooks
#   instructions  the pinned instruction counts (valgrind)
#   browser       ESLint, the debugger and the site (npm, Chromium; outside CI also Firefox)
#   servers       real etcd, ZooKeeper and hashicorp/raft; the client under faults (etcd, Java, Go)
#   sanitize      all C++ tests under AddressSanitizer and UndefinedBehaviorSanitizer (clang)
# Only in `all`:
#   accuracy      the simulation against recorded measurements and published figures
#   packaging     the installed package, its stubs, plugins, old and new CMake, and the benchmarks
#   mutants       a dozen wrong protocol rules, which the C++ tests must notice
#   macos         a syntax check of the C++ code for macOS 13.3, with Apple's availability marks
#   wasm          rebuilds the WebAssembly engine (emscripten)
#   bindings      some Python tests, with the bindings under the same two sanitizers (gcc)
#   golden        the golden runs with other compilers and optimisation levels (gcc, clang)
#   windows       the wheel for Windows, with the fast Python tests under Wine (MinGW, Wine)
#   platforms     Linux and Wine replay each other's traces, and their speeds are compared
#   debian        the README's two commands on a minimal Debian 13 and testing (debootstrap, root)
#   oldest        the same two commands with g++ 11, CMake 3.22 and Python 3.10
#   newest        the Python tests and the notebooks, with the newest Python and unpinned libraries
#   newcomer      the README's two commands with the newest Python, from an archive, without root,
#                 and below a folder whose name has a space, parentheses and an apostrophe
#
# ELECTIONLAB_JOBS sets the number of compilers and of test workers.
# With ELECTIONLAB_WERROR=ON, as in CI, the compiler's warnings are errors.
# With ELECTIONLAB_STRICT_PINS=ON, as in CI, a pinned version that cannot be had is an error.
[ "${BASH##*/}" = bash ] || exec bash "$0" "$@"  # if it was started with sh
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings
. dev/cross.sh
. dev/cross/windows.sh
unset PYTHONDONTWRITEBYTECODE  # the tests start Python hundreds of times
export MPLBACKEND=agg

quick=(cpp python tour)
full=(lint seeds slow docs lowest instructions browser servers sanitize)
all=("${quick[@]}" "${full[@]}" accuracy packaging mutants macos wasm bindings golden windows
    platforms debian oldest newest newcomer)
# A Mac has no valgrind, /proc, libFuzzer or gcc, and the cross compilers are Linux programs.
linux_only=(lowest instructions servers sanitize bindings golden windows platforms debian oldest
    newest newcomer)

# The group `python` runs these files, without their slow tests. CMakeLists.txt lists those of `cpp`.
quick_files=(
    tests/python/checker/test_checker.py
    tests/python/classroom/test_{course,exercises,grading,stories}.py
    tests/python/cli/test_{cli,demo}.py
    tests/python/cluster/test_{cluster,failovers,faults,stepping}.py
    tests/python/debugger/test_debugger.py
    tests/python/plot/test_plot.py
    tests/python/protocols/test_{moves,protocols}.py
    tests/python/sweeps/test_{plot,sweeps}.py
    tests/python/sweeps/timeout_choice/test_tradeoff.py
    tests/python/traces/test_{saved_files,trace}.py
)

# --- Steps that several groups share --------------------------------------------------------------

# build_preset NAME TARGET [CMAKE_OPTION...]: configures and builds a preset of CMakePresets.json.
build_preset() {
    say "building the C++ tests"
    with_progress "$1-configure" cmake --preset "$1" "${@:3}"
    with_progress "$1" cmake --build --preset "$1" --target "$2"
}

# build_with_cpp_tests [TARGET]
build_with_cpp_tests() {
    setup_catch2
    compgen -G 'build/test/_core.*' >/dev/null || rm -f "$venv/.done-package"
    update_package
    build_preset test "${1:-all}"
}

build_sanitized() { build_preset sanitize all "-DCMAKE_CXX_COMPILER=$CLANG"; }

run_ctest() { ctest --preset "$1" -j "$jobs" --verbose; }

# Unlike a plain `pytest`, this also runs the tests that are marked slow, unless it is given -m.
# A test that hangs inside the engine runs no signal handler, so a thread enforces the time limit.
call_pytest() {
    python -m pytest -q -n "$jobs" --timeout 1200 --timeout-method thread -m "" "$@"
}

run_pytest() {
    setup_package
    install_group full
    call_pytest --durations 5 ${ci_part:+--ci} "$@"
}

# briefly COMMAND...: shows only the last line of tests that pass, but all the output of a failure.
briefly() {
    local output
    if ! output=$("$@" 2>&1); then
        printf '%s\n' "$output"
        return 1
    fi
    printf '%s\n' "$output" | sed -n '$s/^/   /p'
}

run_quick_pytest() {
    setup_package
    install_group quick
    briefly call_pytest "$@"
}

# --- The groups -----------------------------------------------------------------------------------

group_cpp() {
    [ -n "${has_quick_tests:-}" ] || build_with_cpp_tests quick_tests
    ELECTIONLAB_FEW_SEEDS=1 briefly build/test/quick_tests
}

group_python() { run_quick_pytest "${quick_files[@]}" -m "not slow"; }

group_tour() { run_quick_pytest -n 0 tests/docs/test_notebooks.py -k 00_tour; }

group_lint() {
    setup_dependencies
    install_group full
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
    run_pytest --dist worksteal "${quick_files[@]}" -m slow
    run_pytest --dist worksteal tests/python "${quick_files[@]/#/--ignore=}"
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
    python tests/mutants/run.py --short --tree build/test --jobs "$jobs"
}

group_instructions() {
    setup_valgrind
    run_pytest -n 0 tests/packaging/test_instructions.py
}

group_macos() {
    install_group macos
    build_with_cpp_tests
    python dev/cross/macos.py build/test --jobs "$jobs"
}

# These tests often wait for another process, so one more worker keeps the cores busy.
group_browser() {
    install_group docs
    setup_browser
    [ -n "$ci_part" ] || setup_firefox
    setup_npm_packages
    NODE_PATH=$root/build/npm/node_modules build/npm/node_modules/.bin/eslint \
        --config dev/eslint.config.cjs python/electionlab/debugger/web
    run_pytest -n $((jobs + 1)) --dist loadfile tests/browser
}

group_servers() {
    setup_servers
    if [ -n "$ci_part" ]; then
        run_pytest -n $((jobs + 1)) tests/servers/test_client.py
        return
    fi
    setup_daemons
    run_pytest -n $((jobs + 1)) tests/servers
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
    setup_dependencies
    install_group full
    local folder=$root/build/bindings flags=("-fsanitize=address,undefined" -fno-sanitize-recover=all)
    local module includes
    module=$(python -c 'from electionlab import _core; print(_core.__file__)')
    read -ra includes <<<"$(python -m pybind11 --includes)"
    rm -rf "$folder"
    mkdir "$folder"
    cp -r "${module%/*}" "$folder"
    printf '%s\0' "$root"/build/test/CMakeFiles/bindings.dir/Unity/*.cxx |
        (cd "$folder" && xargs -0 -n 1 -P "$jobs" g++ -std=c++20 -O0 -g1 -fPIC -fvisibility=hidden \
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
    "${pytest[@]}" -n "$jobs" tests/python -m "not slow" -k "not ($golden)"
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
    setup_linux_python "$oldest_python"
    rm -rf build/oldest
    git clone --quiet . build/oldest
    cd build/oldest
    CXX=g++-11 PYTHON=$tools/linux-$oldest_python/bin/python \
        PATH=$tools/cmake-oldest/cmake/data/bin:/usr/bin:/bin bash dev/cross/readme_commands.sh demo test
}

# make_environment NAME PYTHON UV_ARGUMENT...: makes build/NAME, and sets $other to its Python.
make_environment() {
    other=$root/build/$1/bin/python
    uv venv -q --clear --python "$2" "build/$1"
    uv pip install -q --python "$other" -r pyproject.toml --all-extras --group test --group notebooks \
        "${@:3}"
}

# in_environment COMMAND...: runs it as if the environment of $other were activated.
in_environment() { PATH=${other%/*}:$PATH "$@"; }

# Compiles the package with the build tools of that environment, and runs its tests there.
test_environment() {
    uv pip install -q --python "$other" --no-build-isolation --no-deps --no-cache \
        -C "build-dir=${other%/bin/*}-tree" .
    in_environment call_pytest --ci --dist worksteal "$@" tests/python \
        tests/docs/test_{docs,notebooks}.py
}

group_lowest() {
    local python=$venv/bin/python lowest=build/lowest.txt
    install_group versions
    if [ -z "$ci_part" ]; then
        setup_linux_python "$oldest_python"
        python=$tools/linux-$oldest_python/bin/python
    fi
    # Every lower bound counts, also those of the extras and the build tools.
    grep -oE '"[a-z0-9-]+>=[^"]+"' pyproject.toml | tr -d '"' |
        uv pip compile - -q --python "$python" --resolution lowest-direct --only-binary :all: \
            --no-deps --no-header --no-annotate >"$lowest"
    say "the lowest versions: $(xargs <"$lowest")"
    grep -v -f <(sed 's/^/^/; s/==.*/==/' "$lowest") dev/constraints.txt >build/other-pins.txt
    make_environment lowest "$python" -r "$lowest" -c build/other-pins.txt
    if [ -z "$ci_part" ]; then
        # These pages show a missing text as pandas 3 prints it. pandas 2 prints None for NaN.
        test_environment -k "not (documented_output and (scripting.md or traces.md))"
        return
    fi
    setup_package
    cp -R "$venv"/lib/python*/site-packages/electionlab{,-*} build/lowest/lib/python*/site-packages
    in_environment call_pytest "${quick_files[@]}" -m "not slow"
    in_environment call_pytest -n 0 tests/docs/test_docs.py -k "documented_output and README"
}

group_newest() {
    install_group versions
    setup_linux_python "$newest_python"
    make_environment newest "$tools/linux-$newest_python/bin/python" -r build/requires.txt --refresh
    say "the newest versions: $(uv pip freeze -q --python "$other" | xargs)"
    test_environment
}

group_newcomer() {
    local user=() course
    # The new user may not be able to read this clone, so everything is in a folder of its own.
    tools=$(mktemp -d)
    trap 'rm -rf "$tools"' EXIT
    setup_linux_python "$newest_python"
    course="$tools/Bob's course (1)"
    git archive --prefix "${course##*/}/electionlab/" HEAD | tar -x -C "$tools"
    if [ "$(id -u)" = 0 ]; then
        chown nobody "$tools" && chown -R nobody "$course"
        user=(runuser -u nobody --)
    fi
    cd "$course/electionlab"
    "${user[@]}" env -u CXX -u PYTHON -u CMAKE_PREFIX_PATH HOME="$tools" \
        PATH="$tools/linux-$newest_python/bin:/usr/bin:/bin" bash dev/cross/readme_commands.sh demo test
}

# --- Running them ---------------------------------------------------------------------------------

among() { [[ " ${*:2} " = *" $1 "* ]]; }
duration() { echo "$(($1 / 60)) min $(($1 % 60)) s"; }

prepare_python() {
    setup_dependencies
    install_group quick
    # This fills the caches of Python's bytecode and of Matplotlib's fonts.
    python -c 'import hypothesis, matplotlib.pyplot, pandas, pytest, scipy.stats'
}

# With its low priority, it only uses cores that the tests leave idle. It shares the memory with them.
prepare_sanitize() {
    renice -n 19 -p "$BASHPID"
    CMAKE_BUILD_PARALLEL_LEVEL=$((jobs / 2)) build_sanitized
}

# The numbers of tests that passed and that were skipped, from the closing lines of pytest and Catch2.
count_passed() {
    { grep -oE '[0-9]+ passed.* in [0-9.]+s|in [0-9]+ test cases?\)' "$1" || true; } |
        awk '{ n += ($1 == "in" ? $2 : $1) } $4 ~ /^skipped/ { skipped += $3 }
            END { if (n) printf "%d test%s, ", n, (n > 1 ? "s" : "")
                  if (skipped) printf "%d do not apply here, ", skipped }'
}

groups=() not_here=()

# On a Mac, `full` and `all` leave out the groups that need Linux, and say so at the end.
add_groups() {
    local name
    for name in "$@"; do
        if [ "$system" != Linux ] && among "$name" "${linux_only[@]}"; then
            not_here+=("$name")
        elif ! among "$name" "${groups[*]:-}"; then
            groups+=("$name")
        fi
    done
}

[ $# -gt 0 ] || set -- "${quick[@]}"
for name in "$@"; do
    case $name in
    full) add_groups "${full[@]}" ;;
    all) add_groups "${all[@]}" ;;
    *)
        among "$name" "${all[@]}" || fail "no group '$name'; choose full, all, or any of: ${all[*]}"
        ! among "$name" "${linux_only[@]}" || need_linux "the group $name"
        add_groups "$name"
        ;;
    esac
done

setup_build
mkdir -p "$logs"
export ELECTIONLAB_TEST_SITE=$root/build/test-site
rm -rf "$ELECTIONLAB_TEST_SITE"{,.unfinished}

# Downloads and the sanitized build run beside other groups, where they cost less time.
if [ "${groups[0]}" = cpp ] && among python "${groups[@]}"; then
    locked install_while prepare_python build_with_cpp_tests quick_tests
    has_quick_tests=yes
elif [ "$jobs" -gt 1 ] && [ "${groups[0]}" != sanitize ] && among sanitize "${groups[@]}"; then
    setup_catch2
    setup_clang
    in_background "$logs/background-sanitize.log" prepare_sanitize
fi

failed=0 summary=()
for name in "${groups[@]}"; do
    say "$name"
    began=$SECONDS
    [ "$name" != sanitize ] || stop_background  # the group builds the rest with all cores
    if among all "$@" || among "$name" "$@"; then ci_part=; else ci_part=yes; fi
    # Bash ignores `set -e` in a command whose status is tested, so the status is read afterwards.
    set +e
    (set -e; trap 'exit 130' INT; "group_$name") 2>&1 | tee "$logs/$name.log"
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

[ ${#not_here[@]} = 0 ] || say "not run, because they need Linux: ${not_here[*]}"
among all "$@" || say "CI adds 'bash dev/test.sh full' to the quick tests, and 'all' runs everything"
say "finished in $(duration "$SECONDS")"
printf '%s\n' "${summary[@]}"
exit "$failed"
