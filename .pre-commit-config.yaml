# Local hooks: they call the tools of .venv, whose versions dev/constraints.txt pins.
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
      - id: import-linter
        name: Python layers
        entry: .venv/bin/lint-imports
        language: system
        files: ^(python/electionlab/.*\.py|pyproject\.toml)$
        pass_filenames: false
      - id: clang-format
        name: clang-format
        entry: .venv/bin/clang-format -i
        language: system
        types: [c++]
      - id: includes
        name: C++ layers
        entry: .venv/bin/python dev/check_includes.py
        language: system
        types: [c++]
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
