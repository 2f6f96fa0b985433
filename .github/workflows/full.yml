# The full run, `tests/run.sh --all`, with a machine for each lane: after each merge, and before a release.
name: Full run

on:
  push:
    branches: [main]
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

# A run that is under way goes on. Of the merges that arrive meanwhile, the last one runs next.
concurrency:
  group: full-${{ github.ref }}

jobs:
  test:
    name: ${{ matrix.lane }}
    strategy:
      fail-fast: false
      matrix:
        lane: [quick, integration, cluster, lint, sim, asan, tsan, nightly, upgrades, faults-1, faults-2, queues,
               long-1, long-2, long-3, long-4, overload, kubernetes, rollouts, fuzz, asan-marked, tsan-marked, links, includes, analysis,
               asan-rest-1, asan-rest-2, tsan-rest-1, tsan-rest-2, tsan-rest-3, tsan-rest-4, tsan-rest-5, tsan-rest-6]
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
        if: matrix.lane == 'nightly' || matrix.lane == 'kubernetes' || matrix.lane == 'rollouts'
        with:
          init-shell: none
      # The step's own limit leaves time to save the results of a run that hangs.
      - run: tests/run.sh --lane ${{ matrix.lane }}
        timeout-minutes: 180
      - name: Save results and the inputs that crashed a fuzzer
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: results-${{ matrix.lane }}
          path: |
            build/results
            build/fuzz/findings
          if-no-files-found: ignore

  record:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - run: echo "Every lane has passed. Commit .ci/last-full-run with $GITHUB_SHA." >>"$GITHUB_STEP_SUMMARY"
