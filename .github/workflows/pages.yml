# Untested: this file has never run, because the project has no public address yet.
#
# Builds the site, and publishes it on GitHub Pages.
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
      - run: bash dev/setup.sh
      - run: .venv/bin/pip install --constraint dev/constraints.txt --group docs
      - run: .venv/bin/python dev/generate/site.py
      - uses: actions/upload-pages-artifact@v5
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
        uses: actions/deploy-pages@v5
