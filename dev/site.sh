#!/usr/bin/env bash
# Builds the whole site into build/site: the documentation, and a JupyterLite that runs the
# notebooks in a browser. It installs the tools that are missing.
#
#   dev/site.sh [SPHINX_OPTION...]
#       Builds the Pyodide wheel, and takes Pyodide from npm and the libraries from PyPI. PyPI has no
#       Matplotlib, pandas or SciPy for Pyodide, so the notebooks there say that these are missing.
#   dev/site.sh --published WHEEL [SPHINX_OPTION...]
#       Takes Pyodide's full release, which has them all, and a wheel that was built with Pyodide's
#       own compiler, as in .github/workflows/pages.yml. Untested: the download of that release has
#       never run, and neither has a notebook with its libraries.
users_folder=$PWD  # setup.sh changes it
. "$(dirname "${BASH_SOURCE[0]}")/setup.sh"  # also repairs Windows line endings
. dev/cross.sh

# download_release FOLDER: unpacks Pyodide's full release there, unless that was done before.
download_release() {
    [ ! -e "$1/.done" ] || return 0
    say "downloading the full release of Pyodide $pyodide_version"
    local releases=https://github.com/pyodide/pyodide/releases/download
    mkdir -p "$1"
    curl -fsSL --retry 3 "$releases/$pyodide_version/pyodide-$pyodide_version.tar.bz2" |
        tar -xjf - -C "$1" --strip-components 1
    touch "$1/.done"
}

setup_build
need_python_for_jupyterlite

if [ "${1:-}" = --published ]; then
    wheel=${2:-}
    [[ $wheel = /* ]] || wheel=$users_folder/$wheel
    [ -f "$wheel" ] || fail "--published needs the path of a wheel for Pyodide, not '${2:-}'"
    shift 2
    pyodide=("$tools/pyodide-$pyodide_version")
    download_release "${pyodide[0]}"
else
    build_pyodide_wheel
    pyodide=("$tools/node_modules/pyodide" --incomplete)
fi

setup_package
install_group docs
# JupyterLite gets an environment of its own, because its kernel causes errors in a real JupyterLab.
lite=$tools/jupyterlite
[ -d "$lite" ] || python -m venv "$lite"
venv=$lite install_group jupyterlite
say "building the documentation"
python dev/generate/site.py -D jupyterlite=1 "$@" >/dev/null
say "building JupyterLite"
"$lite/bin/python" dev/generate/jupyterlite.py "$wheel" "${pyodide[@]}"
say "JupyterLite needs a web server: python3 -m http.server -b 127.0.0.1 -d build/site"
