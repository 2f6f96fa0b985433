# What takes too long for each push: the nightly lanes of tests/run.sh, new simulator seeds, and the fuzzers.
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
        name: [nightly, queues, long-1, long-2, long-3, long-4, faults-1, faults-2, overload, upgrades, kubernetes,
               asan-marked, asan-rest-1, asan-rest-2, tsan-marked, tsan-rest-1, tsan-rest-2, tsan-rest-3, tsan-rest-4, tsan-rest-5, tsan-rest-6,
               analysis, includes, links]
        include:
          - { name: simulator, arguments: --sim 3600 }
          - { name: fuzzers, arguments: --fuzz 600 }  # 600 s for each fuzz target
    runs-on: ubuntu-24.04
    timeout-minutes: 190
    # Tests of clusters and of the chart's pods make network namespaces and mounts.
    container:
      image: debian:bookworm
      options: --privileged --shm-size=1g
    steps:
      - name: Install git
        run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # tests/helm/mixed_versions.sh builds a release
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.name == 'nightly' || matrix.name == 'kubernetes'
        with:
          init-shell: none
      # The step's own limit leaves time to save the results of a run that hangs.
      - run: tests/run.sh ${{ matrix.arguments || format('--lane {0}', matrix.name) }}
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
