#!/usr/bin/env bash
# Builds the source archive and the wheels into dist/, a folder that a teacher can put on a course
# page. Each file is installed into an empty environment, and runs the README's example there.
#
#   dev/release.sh                       everything
#   dev/release.sh source windows        only some of: source client linux windows
#   PYTHONS="3.12 3.13" dev/release.sh   wheels only for these Python versions
#
# It runs on x86-64 Linux, and needs micromamba or conda. docs/internals/releasing.md has the other
# steps of a release.
[ "${BASH##*/}" = bash ] || exec bash "$0" "$@"  # if it was started with sh
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings
. dev/cross.sh
. dev/cross/windows.sh
export MPLBACKEND=agg  # the example saves plots, and Tk does not start under Wine

read -r -a pythons <<<"${PYTHONS:-${all_pythons[*]}}"
staged=$root/build/release/dist  # dist/ is replaced only when every file has passed
empty=$root/build/release/environment
example=dev/cross/readme_example.py

# try_on_linux PYTHON FILE
try_on_linux() {
    "$1" -m venv --clear --without-pip "$empty"
    python -m pip --python "$empty" install -q --no-cache-dir -c dev/constraints.txt "$2"
    "$empty/bin/python" -I "$example"
}

release_source() {
    say "building the source archive, and compiling it"
    python -m build -q --sdist --no-isolation --outdir "$staged"
    try_on_linux python "$staged"/electionlab-*.tar.gz
}

release_client() {
    say "building the pure-Python wheel of the client"
    python -m build -q --wheel --no-isolation --outdir "$staged" dev/client
    python -m venv --clear --without-pip "$empty"
    python -m pip --python "$empty" install -q --no-index "$staged"/electionlab_client-*.whl
    "$empty/bin/electionlab-lead" --help >/dev/null  # tests/servers tries it on real servers
}

release_linux() {
    local version
    for version in "${pythons[@]}"; do
        build_linux_wheel "$version"
        # auditwheel names the oldest systems whose C and C++ libraries the wheel can use.
        python -m auditwheel repair --wheel-dir "$staged" "$wheel" >build/release/auditwheel.log 2>&1 ||
            fail "auditwheel refused ${wheel##*/}; see build/release/auditwheel.log"
        try_on_linux "$tools/linux-$version/bin/python" "$staged"/*-"cp${version/./}"-manylinux*.whl
    done
}

release_windows() {
    local version
    # We could not get conda-forge's Python 3.15 for Windows, so only PYTHONS asks for that wheel.
    for version in ${PYTHONS:-${pythons[*]/3.15}}; do
        build_windows_wheel "$version"
        install_in_windows "$empty" "$version" "$wheel"
        in_wine "$empty/Scripts/python.exe" -I "$example"
        cp "$wheel" "$staged"
    done
}

# pip's --find-links reads this page, and checks each file against the hash in its link.
write_index() {
    local sum name
    cat <<'END'
<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Install electionlab</title>
<h1>Install electionlab</h1>
<p>Run these commands in a virtual environment. The first downloads the wheel for your system from
this page, and prints its name. Put that name in place of <code>FILE.whl</code>.</p>
<pre>
python -m pip download --no-index --no-deps --only-binary :all: --find-links <span id="address">ADDRESS_OF_THIS_PAGE</span> electionlab
python -m pip install "./FILE.whl[notebook]"
</pre>
<p>If the first command finds no version, this page has no wheel for your system and Python. Then
download the source archive (.tar.gz), and give that file to <code>pip install</code>, which
needs a C++ compiler.</p>
<script>document.getElementById("address").textContent = location.href.split(/[?#]/)[0]</script>
<ul>
END
    (cd "$staged" && sha256sum electionlab*) | while read -r sum name; do
        echo "<li><a href=\"$name#sha256=$sum\">$name</a></li>"
    done
    echo '</ul>'
}

[ "$(uname -sm)" = "Linux x86_64" ] || fail "the wheels are built on x86-64 Linux, also in WSL"
[ $# -gt 0 ] || set -- source client linux windows
for name in "$@"; do
    declare -F "release_$name" >/dev/null ||
        fail "no part '$name'; choose any of: source client linux windows"
done
for version in "${pythons[@]}"; do
    [[ $version =~ ^3\.1[0-9]$ ]] || fail "PYTHONS names '$version'; use versions from 3.10 on"
done

setup_build
install_group release
rm -rf build/release
mkdir -p "$staged"
for name in "$@"; do "release_$name"; done
write_index >"$staged/index.html"
rm -rf dist
mv "$staged" dist
say "dist/ is ready:"
ls -1sh dist
