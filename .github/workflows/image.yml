# Docker builds the image with each of its builders, and deploy/kubernetes.sh brings it to kind, up to the first message.
name: Image

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: image-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  kind:
    name: ${{ matrix.builder }}
    strategy:
      fail-fast: false
      matrix:
        builder: [classic, buildkit]
    runs-on: ubuntu-24.04 # has Docker, kind, kubectl and Helm
    timeout-minutes: 60
    env:
      DOCKER_BUILDKIT: ${{ matrix.builder == 'buildkit' && '1' || '0' }}
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: deploy/deps.sh install demo
      - run: docker build -f deploy/Dockerfile -t skeinmq .
      - name: The container serves the dashboard
        timeout-minutes: 2
        run: |
          openssl rand -hex 32 >"$RUNNER_TEMP/token"
          docker run -d --name skeinmq -p 127.0.0.1:9883:9883 -v "$RUNNER_TEMP/token:/token:ro" \
            -e SKEINMQ_ADMIN_LISTEN=0.0.0.0:9883 -e SKEINMQ_ADMIN_TOKEN_FILE=/token skeinmq
          curl -fsSL --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:9883/ | grep -i '<script'
          docker rm -f skeinmq
      - run: kind create cluster --wait 5m
      # The script's build is cached. A runner with two cores has less CPU free than the chart requests.
      - run: deploy/kubernetes.sh -- --set resources.requests.cpu=100m | tee "$RUNNER_TEMP/printed"
      - name: The printed commands deliver the first message
        timeout-minutes: 2
        run: |
          sed -n '/^The first message/,$s/^    //p' "$RUNNER_TEMP/printed" >"$RUNNER_TEMP/message.sh"
          bash -e "$RUNNER_TEMP/message.sh" >"$RUNNER_TEMP/received"
          grep -x hello "$RUNNER_TEMP/received"
      - run: helm test mq
      - if: failure()
        run: |
          docker logs skeinmq || true
          kubectl describe pods
          kubectl logs -l app.kubernetes.io/instance=mq --all-containers --prefix --tail 100
