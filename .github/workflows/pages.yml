# Untested: this file has never run, because the project has no public address yet.
#
# Builds the site, with the notebooks that run in a browser, and publishes it on GitHub Pages.
# Before the first run, choose "GitHub Actions" as the source under Settings > Pages.
name: Pages

on:
  workflow_dispatch:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: pages
  cancel-in-progress: false

jobs:
  build:
    name: Build the site
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # It fetches the compiler that Pyodide itself was built with.
      - uses: pypa/cibuildwheel@v4.3.5
        with:
          only: cp314-pyodide_wasm32 # the Python of pyodide_version in dev/cross.sh
      - run: bash dev/site.sh --published wheelhouse/*.whl
      - uses: actions/upload-pages-artifact@v4
        with:
          path: build/site

  publish:
    name: Publish
    needs: build
    runs-on: ubuntu-24.04
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    permissions:
      pages: write # to publish the site
      id-token: write # to prove that it comes from this workflow
    steps:
      - id: deployment
        uses: actions/deploy-pages@v4
