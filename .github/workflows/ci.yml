# Lint and tests for each change, by the same command as anywhere else. nightly.yml has the longer runs.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # Tests of clusters and of the chart's pods make network namespaces and mounts.
    container:
      image: debian:bookworm
      options: --privileged --shm-size=1g
    steps:
      - name: Install git
        run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 20  # tests/tidy/alone.py compiles what the last commits changed; lint needs no history
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
