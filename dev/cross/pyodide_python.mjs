// Runs Python in Pyodide under node, and ends with its exit code. dev/cross/pyodide.sh calls it.
//
//   node pyodide_python.mjs PYODIDE PACKAGES CHECKOUT (SCRIPT | -m MODULE | -c CODE) [ARGUMENT...]
//
// The folders PACKAGES and CHECKOUT and the current folder are visible under their own names. All
// other files, temporary ones included, are in memory, as they are in a browser.
import { realpathSync } from "node:fs";
import { pathToFileURL } from "node:url";

const [pyodide, packages, checkout, ...argv] = process.argv.slice(2);
const { loadPyodide } = await import(pathToFileURL(`${pyodide}/pyodide.mjs`));
const python = await loadPyodide();

const mounted = [];
for (const folder of [packages, checkout, process.cwd()].sort()) {
  if (!mounted.some((outer) => `${folder}/`.startsWith(`${outer}/`))) {
    python.mountNodeFS(folder, realpathSync(folder));
    mounted.push(folder);
  }
}
python.FS.chdir(process.cwd());

const run = python.runPython(`
import os, runpy, site, sys, traceback

def run(packages, first, *rest):
    site.addsitedir(packages)
    sys.dont_write_bytecode = False
    try:
        if first == "-m":
            sys.argv = list(rest)
            runpy.run_module(rest[0], run_name="__main__", alter_sys=True)
        elif first == "-c":
            sys.argv = [first, *rest[1:]]
            exec(rest[0], vars(sys.modules["__main__"]))
        else:
            sys.argv = [first, *rest]
            sys.path[0] = os.path.dirname(os.path.abspath(first))
            runpy.run_path(first, run_name="__main__")
    except SystemExit as end:
        if end.code is None or isinstance(end.code, int):
            return int(end.code or 0)
        print(end.code, file=sys.stderr)
        return 1
    except BaseException:
        traceback.print_exc()
        return 1
    finally:
        sys.stdout.flush()
        sys.stderr.flush()
    return 0

run`, { globals: python.toPy({}) });
process.exitCode = run(packages, ...argv);
