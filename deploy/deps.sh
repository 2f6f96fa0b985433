#!/usr/bin/env bash
# The packages that SkeinMQ needs on Debian 12, Debian 13 and Ubuntu 24.04, in groups: the one place where they are listed.
#
#   deploy/deps.sh list GROUP...      print them, one a line
#   deploy/deps.sh missing GROUP...   print those that are not installed
#   deploy/deps.sh install GROUP...   install those that are not installed (root, or sudo)
#
# Groups: run      what the built broker links to
#         build    compiler, CMake, libraries' headers, Node.js for the dashboard
#         arm64    the same, to compile for arm64 on an amd64 machine, after `dpkg --add-architecture arm64`
#         package  what makes and tries a Debian package
#         demo     mosquitto_sub and mosquitto_pub for a first try
#         tutorial what docs/getting-started.md needs beside the broker
#         site     what deploy/site/build.sh needs
#         quick    what tests/run.sh --quick needs on top of build
#         lint     the linters; only on Debian 12, for their versions are fixed
#         test     the same for the gate and the full run
#         etcd     what a cluster that grows and shrinks keeps its members in
#         bench    the broker that benchmarks compare with
#         kubernetes   what tests/kubernetes.sh needs to run containers
#         rehearsal    what tests/rehearse.sh needs beside those of a package
#
# No service is started by an installation from here.
set -euo pipefail

# Tools run on this machine; libraries are of the machine that is compiled for.
tools="cmake ninja-build git protobuf-compiler protobuf-compiler-grpc libcli11-dev nlohmann-json3-dev"
libraries="libabsl-dev libargon2-dev libcrypt-dev libcurl4-openssl-dev libgrpc++-dev libprotobuf-dev librocksdb-dev libspdlog-dev libssl-dev
  libpq-dev libprotoc-dev librdkafka-dev libsqlite3-dev libunistring-dev libxxhash-dev libyaml-cpp-dev prometheus-cpp-dev zlib1g-dev"
test_libraries="libgtest-dev libgmock-dev libbenchmark-dev"
databases="influxdb pgbouncer postgresql" # the tests start their own; each has a service of that name

# Such as debian-12 or ubuntu-24.04.
# shellcheck disable=SC1091
system=$([[ ! -r /etc/os-release ]] || (. /etc/os-release && echo "${ID-}-${VERSION_ID-}"))

# Their names have the version of the library.
run_libraries() {
  echo libargon2-1 libcrypt1 libpq5 libprometheus-cpp-core1.0 librdkafka1 libsqlite3-0 zlib1g
  case $system in
    debian-12)
      echo libabsl20220623 libcurl4 libfmt9 libgrpc++1.51 libprotobuf32 librocksdb7.8 libspdlog1.10 libssl3 libyaml-cpp0.7
      echo libunistring2
      ;;
    debian-13)
      echo libabsl20240722 libcurl4t64 libfmt10 libgrpc++1.51t64 libprotobuf32t64 librocksdb9.10 libspdlog1.15 libssl3t64 libyaml-cpp0.8
      echo libunistring5
      ;;
    ubuntu-24.04)
      echo libabsl20220623t64 libcurl4t64 libfmt9 libgrpc++1.51t64 libprotobuf32t64 librocksdb8.9 libspdlog1.12 libssl3t64 libyaml-cpp0.8
      echo libunistring5
      ;;
    *) echo "$libraries" libfmt-dev ;; # each depends on its library
  esac
}

test_tools() {
  if [[ $system == debian-12 ]]; then
    echo clang-14 libclang-rt-14-dev
  else
    echo clang libclang-rt-dev
  fi
  # Ubuntu has Chromium as a snap only.
  [[ $system == ubuntu-* ]] || echo chromium
  command -v mvn >/dev/null || echo maven # with Java, for a Kafka broker
}

# For the dashboard. A Node.js from elsewhere does as well.
dashboard_tools() {
  command -v node >/dev/null || echo nodejs
  command -v npm >/dev/null || echo npm
}

# shellcheck disable=SC2086
packages_of() {
  case $1 in
    run)
      echo ca-certificates
      run_libraries
      ;;
    build)
      echo ca-certificates g++ $tools $libraries
      dashboard_tools
      ;;
    arm64)
      echo ca-certificates g++-aarch64-linux-gnu qemu-user-static $tools
      printf '%s:arm64\n' $libraries $test_libraries
      dashboard_tools
      ;;
    package) echo dpkg-dev file help2man mosquitto-clients python3-minimal $test_libraries ;;
    demo) echo mosquitto-clients ;;
    tutorial) echo etcd-server mosquitto-clients openssl postgresql ;;
    site) echo ca-certificates python3-venv ;;
    quick)
      echo ccache git mold patch procps $test_libraries python3 python3-pytest python3-pytest-timeout python3-pytest-xdist
      [[ $system != debian-12 ]] || echo clang-format-14 # for tests/tidy
      ;;
    lint)
      echo libmbedtls-dev # for a client of the integration tests, which lint reads too
      [[ $system != debian-12 ]] || echo clang-tidy-14 shellcheck mypy python3-typeshed python3-venv
      ;;
    test)
      packages_of quick
      packages_of lint
      echo python3-jsonschema python3-paho-mqtt python3-venv python3-yaml curl \
        zsh mosquitto mosquitto-clients libpaho-mqtt-dev openssl haproxy etcd-server etcd-client faketime iproute2 iptables \
        prometheus dpkg-dev file help2man systemd python3-confluent-kafka python3-psycopg2 $databases \
        python3-cbor2 python3-msgpack python3-protobuf
      test_tools
      ;;
    etcd) echo etcd-server etcd-client ;;
    bench) echo mosquitto valgrind ;;
    kubernetes)
      echo busybox-static conntrack containernetworking-plugins etcd-server iproute2 iptables mosquitto-clients openssl prometheus
      command -v containerd >/dev/null || echo containerd runc # Docker brings its own
      ;;
    rehearsal) echo buildah curl docker-registry iproute2 python3-pytest python3-pytest-timeout python3-yaml ;;
    *)
      echo "deps.sh: unknown group '$1'" \
        "(run, build, arm64, package, demo, tutorial, quick, lint, test, etcd, bench, kubernetes, rehearsal)" >&2
      return 2
      ;;
  esac
}

list() {
  local group
  for group in "$@"; do packages_of "$group"; done | tr -s ' \n' '\n' | sort -u
}

missing() {
  local wanted installed
  wanted=$(list "$@")
  # Fails when a package is unknown to dpkg; such a one is missing as well.
  # shellcheck disable=SC2086
  installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n${db:Status-Status} ${Package}:${Architecture}\n' $wanted 2>/dev/null |
    sed -n 's/^installed //p' | sort -u) || true
  comm -23 <(echo "$wanted") <(echo "$installed")
}

# Keeps packages from starting their services while they are installed.
policy=/usr/sbin/policy-rc.d
forbid_services() {
  [[ -e $policy ]] && return
  printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null
  as_root chmod 755 "$policy"
  trap 'as_root rm -f "$policy"' EXIT
}

as_root() {
  if [[ $(id -u) -eq 0 ]]; then "$@"; else sudo "$@"; fi
}

# Those that were installed just now do not start at the next boot either.
disable_servers() { # PACKAGES
  local name
  for name in $databases docker-registry; do
    [[ " $1" == *" $name "* ]] || continue
    if command -v systemctl >/dev/null; then as_root systemctl -q disable "$name"; else as_root update-rc.d "$name" disable; fi
  done
}

install() {
  local absent
  absent=$(missing "$@")
  [[ -z $absent ]] && return
  absent=$(tr '\n' ' ' <<<"$absent")
  if ! command -v apt-get >/dev/null; then
    echo "deps.sh: no apt-get here; needed are (Debian's names): $absent" >&2
    return 1
  fi
  if [[ $(id -u) -ne 0 ]] && ! command -v sudo >/dev/null; then
    echo "deps.sh: neither root nor sudo; run as root: apt-get install $absent" >&2
    return 1
  fi
  echo "Installing packages: $absent"
  forbid_services
  as_root apt-get update -q
  # shellcheck disable=SC2086
  as_root env DEBIAN_FRONTEND=noninteractive \
    apt-get install -y -q --no-install-recommends $absent
  disable_servers "$absent"
}

case ${1-} in
  list | missing | install)
    command=$1
    shift
    for group in "$@"; do packages_of "$group" >/dev/null; done
    "$command" "$@"
    ;;
  *)
    sed -n '2,/^set /s/^# \{0,1\}//p' "$0"
    exit 2
    ;;
esac
