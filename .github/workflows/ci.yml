# The gate, for each change. full.yml has everything else.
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
    timeout-minutes: 40
    env:
      CCACHE_DIR: /ccache
      CCACHE_MAXSIZE: 500M
    # Tests of clusters and of the chart's pods make network namespaces and mounts.
    container:
      image: debian:bookworm
      options: --privileged --shm-size=1g
    steps:
      - name: Install git
        run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # for what has changed since the last full run
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache@v4
        with:
          path: /ccache
          key: ccache-gate-${{ github.sha }}
          restore-keys: ccache-gate-
      - run: .ci/run
      - name: Save the results, with the time of each step and test
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: results-gate
          path: build/results
