"""The joining of the JavaScript modules into the page's script."""

from pathlib import Path

import pytest

from electionlab.debugger import bundle


def test_every_module_is_joined() -> None:
    files = sorted(path.stem for path in bundle.FOLDER.glob("*.js"))
    assert files == sorted([*bundle.SCRIPTS, *bundle.DATA_SCRIPTS])


@pytest.mark.parametrize("with_data", [False, True])
def test_the_script_imports_nothing_and_exports_only_the_widget(with_data: bool) -> None:
    lines = bundle.script(with_data=with_data).splitlines()
    left = [line for line in lines if line.startswith(("import ", "export "))]
    assert left == (["export default { render };"] if with_data else [])


@pytest.mark.parametrize(
    "statement",
    [
        'import { make as build } from "./elements.js";',
        'import {\n    make,\n    put as fill,\n} from "./elements.js";',
        'import * as elements from "./elements.js";',
        'import elements from "./elements.js";',
        'import "./elements.js";',
        'import { make } from "./not_on_this_page.js";',
        'export * from "./elements.js";',
        "export { make as build };",
    ],
)
def test_a_statement_that_cannot_be_joined_is_refused(
    statement: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(bundle, "FOLDER", tmp_path)
    (tmp_path / "new.js").write_text(statement, encoding="utf-8")
    with pytest.raises(AssertionError, match=r"new\.js"):
        bundle.module_body("new", ["elements", "new"])
