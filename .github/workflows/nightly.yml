# Longer searches than those of the full run: new simulator seeds, and the fuzzers.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: nightly-${{ github.ref }}

jobs:
  test:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: simulator, arguments: --sim 3600 }
          - { name: fuzzers, arguments: --fuzz 600 }  # 600 s for each fuzz target
    runs-on: ubuntu-24.04
    timeout-minutes: 190
    container:
      image: debian:bookworm
    steps:
      - name: Install git
        run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The step's own limit leaves time to save the results of a run that hangs.
      - run: tests/run.sh ${{ matrix.arguments }}
        timeout-minutes: 180
      - name: Save results and the inputs that crashed a fuzzer
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.name }}
          path: |
            build/results
            build/fuzz/findings
          if-no-files-found: ignore
