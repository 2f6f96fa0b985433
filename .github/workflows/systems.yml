# The README's two commands, and the package, on each system that it names. ci.yml and full.yml have all tests, on Debian 12.
name: Systems

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: systems-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  readme:
    name: ${{ matrix.image }}
    strategy:
      fail-fast: false
      matrix:
        image: ["debian:12", "debian:13", "ubuntu:24.04"]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: ${{ matrix.image }}
      options: --privileged --shm-size=1g
    defaults:
      run:
        shell: bash
    steps:
      - name: Install git
        run: apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends ca-certificates curl git
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: deploy/quickstart.sh --build-only
      - name: The quickstart serves
        timeout-minutes: 5
        run: |
          deploy/quickstart.sh &
          until mosquitto_pub -t demo/greeting -m hello -q 1 --retain; do kill -0 $!; sleep 1; done
          test "$(mosquitto_sub -t demo/greeting -C 1)" = hello
          curl -fsS http://127.0.0.1:9883/dashboard/ | grep -i '<script'
          kill $!
          wait $!
      - run: tests/run.sh --quick
      - name: The package, the archive, the image's files and Kafka
        run: |
          deploy/deps.sh install test package
          tests/integration/kafka/setup.sh
          export SKEINMQD=$PWD/build/release/cmd/skeinmqd/skeinmqd
          python3 -m pytest -q tests/integration/test_{archive,containers,kafka,process_limits,releases}.py
          cpack --config build/release/CPackConfig.cmake
          apt-get install -y -q ./skeinmq_*.deb
          skeinmqd --check-config --config /etc/skeinmq/skeinmq.yaml
