# Local hooks: they call the tools of .venv, whose versions dev/requirements-test.txt pins.
repos:
  - repo: local
    hooks:
      - id: ruff-check
        name: ruff check
        entry: .venv/bin/python -m ruff check --force-exclude --fix
        language: system
        types_or: [python, pyi, jupyter]
        require_serial: true
      - id: ruff-format
        name: ruff format
        entry: .venv/bin/python -m ruff format --force-exclude
        language: system
        types_or: [python, pyi]
        require_serial: true
      - id: mypy
        name: mypy
        entry: .venv/bin/python -m mypy python/electionlab
        language: system
        files: ^python/electionlab/.*\.pyi?$
        pass_filenames: false
      - id: layers
        name: who may import whom
        entry: .venv/bin/python dev/check_includes.py
        language: system
        types_or: [python, c++]
        pass_filenames: false
      - id: codespell
        name: codespell
        entry: .venv/bin/python -m codespell_lib
        language: system
        types: [text]
      - id: zizmor
        name: zizmor
        entry: .venv/bin/zizmor --offline
        language: system
        files: ^\.github/(workflows/|dependabot)
