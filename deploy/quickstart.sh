#!/usr/bin/env bash
# From a bare Debian 12, Debian 13 or Ubuntu 24.04 to a running broker in one command.
#
# Usage: deploy/quickstart.sh [--demo] [--port N | --listen URL] [--nodes N [--fixed]] [--no-dashboard] [--build-only]
#                             [-- skeinmqd flags...]
#
#   --demo         also run a simulated fleet, in a data folder of its own that each start empties
#   --port N       serve on tcp://127.0.0.1:N (default 1883)
#   --listen URL   serve here instead, for example 'tcp://0.0.0.0:1883?allow_anonymous=true'
#   --nodes N      a cluster of N nodes (1..9) on this machine: clients on --port and the N-1 ports after it
#   --etcd         with an etcd beside them, which --nodes starts by default: sessions have copies, and nodes can join and leave
#   --fixed        a fixed list of nodes instead: no etcd, and no copies
#   --no-dashboard build without the dashboard, which needs Node.js 18 and the npm registry
#   --build-only   install and build, do not run
#   --help         this text
#
# It installs the packages that are missing (as root or by sudo, and says which), builds, and runs the broker
# in the foreground; Ctrl-C stops it. skeinmqctl is built while the broker serves. The script can be run from any folder, and again at any
# time. On a Linux without apt it builds with the libraries that are there.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
listen=
first_port=1883
nodes=1
etcd=
build_only=false
dashboard=true
demo=false

say() { printf '\n==> %s\n' "$*"; }
fail() {
  echo "quickstart: $*" >&2
  exit 2
}

# REASON
use_a_container() {
  cat >&2 <<TEXT

quickstart: $1
A container needs none of it. In $root:

    docker build -f deploy/Dockerfile -t skeinmq .
    docker run -p 127.0.0.1:1883:1883 -v skeinmq:/var/lib/skeinmq skeinmq --listen 'tcp://0.0.0.0:1883?allow_anonymous=true'

docs/installation.md has more, and an archive that runs on any Linux.
TEXT
  exit 1
}

while [[ $# -gt 0 ]]; do
  option=$1
  case $option in
    --*=*) # --port=N is --port N
      set -- "${option%%=*}" "${option#*=}" "${@:2}"
      continue
      ;;
    --port | --listen | --nodes)
      [[ $# -ge 2 ]] || fail "$option needs a value"
      value=$2
      shift 2
      ;;
    *) shift ;;
  esac
  case $option in
    --port)
      [[ $value =~ ^[1-9][0-9]{0,4}$ && $value -le 65535 ]] ||
        fail "--port: got '$value'; allowed: integer 1..65535"
      first_port=$value
      ;;
    --listen) listen=$value ;;
    --nodes)
      [[ $value =~ ^[1-9]$ ]] || fail "--nodes: got '$value'; allowed: integer 1..9"
      nodes=$value
      ;;
    --demo) demo=true ;;
    --etcd) etcd=true ;;
    --fixed) etcd=false ;;
    --no-dashboard) dashboard=false ;;
    --build-only) build_only=true ;;
    --help | -h)
      sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
      exit 0
      ;;
    --) break ;;
    *) fail "unknown option '$option' (see --help)" ;;
  esac
done

cluster=${etcd:-false}
((nodes == 1)) || cluster=true
etcd=${etcd:-$cluster}
! $cluster || [[ -z $listen ]] || fail "--nodes: nodes listen on ports of their own, give --port instead of --listen"
! $demo || [[ -z $listen ]] || fail "--demo serves only this machine, give --port instead of --listen"
! $demo || (($# == 0)) || fail "--demo takes no skeinmqd flags; its settings are in deploy/demo/broker.yaml"
((first_port + nodes - 1 <= 65535)) || fail "--port: $nodes nodes need the ports from $first_port on"
listen=${listen:-tcp://127.0.0.1:$first_port}

[[ $(uname -s) == Linux ]] || use_a_container "the broker runs on Linux only, and this is $(uname -s)."

say "Packages"
groups=(build demo)
! $etcd || groups+=(etcd)
if command -v apt-get >/dev/null; then
  "$root/deploy/deps.sh" install "${groups[@]}" || use_a_container "the packages could not be installed; the reason is above."
  echo "All packages are installed."
else
  echo "There is no apt-get here: building with what is installed."
  command -v cmake >/dev/null || use_a_container "cmake is not installed. \`deploy/deps.sh list build\` names all that a build needs."
  ! $etcd || $build_only || command -v etcd >/dev/null || fail "--nodes needs etcd, which is not installed: install it, or add --fixed"
fi
! $dashboard || { command -v node && command -v npm; } >/dev/null ||
  use_a_container "the dashboard needs Node.js 18 and npm: install them, or add --no-dashboard."

# Beside the sources, or in the user's cache when somebody else owns them.
build=$root/build/quickstart
if ! mkdir -p "$build" 2>/dev/null || [[ ! -w $build ]]; then
  build=${XDG_CACHE_HOME:-$HOME/.cache}/skeinmq/quickstart
  mkdir -p "$build"
fi

say "Building in $build"
[[ -x $build/cmd/skeinmqd/skeinmqd ]] || echo "The first time takes a few minutes."
jobs=1 # only Ninja knows how many compilers fit into the memory
if command -v ninja >/dev/null; then
  export CMAKE_GENERATOR=Ninja
  jobs=$(nproc)
fi
locked() { flock "$build/lock" "$@"; }
flock -n "$build/lock" true || echo "Waiting for an earlier run, which is still building in this folder."
locked cmake -S "$root" -B "$build" -DCMAKE_BUILD_TYPE=Release -DSKEIN_TESTS=OFF -DSKEIN_WERROR=OFF -DSKEIN_JOIN_LIBRARIES=ON \
  -DSKEIN_CCACHE=OFF -DSKEINMQ_DASHBOARD="$dashboard" -Wno-dev --log-level=WARNING ||
  use_a_container "a tool or a library is missing or too old; see above. \`deploy/deps.sh list build\` names all that a build needs."
targets=(skeinmqd)
if $build_only || $demo; then targets+=(skeinmqctl); fi
! $demo || targets+=(skeinmq-bench)
NINJA_STATUS='[%p, %es] ' locked cmake --build "$build" --parallel "$jobs" --target "${targets[@]}" ||
  use_a_container "the build failed; see above. docs/installation.md names the systems on which it is tested."
skeinmqd=$build/cmd/skeinmqd/skeinmqd
skeinmqctl=$build/cmd/skeinmqctl/skeinmqctl
say "Built $("$skeinmqd" --version): $skeinmqd"
if $build_only; then exit 0; fi

# Ctrl-C ends this build, too. It is no job of this shell, whose `wait` is for the nodes.
build_skeinmqctl() {
  if locked nice cmake --build "$build" --parallel "$jobs" --target skeinmqctl >"$build/skeinmqctl.log" 2>&1; then
    say "Built skeinmqctl: $skeinmqctl"
  else
    say "skeinmqctl was not built; see $build/skeinmqctl.log"
  fi
}
[[ -x $skeinmqctl ]] || echo "skeinmqctl is built while the broker serves; a line will say when it is there."
$demo || (build_skeinmqctl &)

data=${XDG_STATE_HOME:-$HOME/.local/state}/skeinmq
! $demo || data+=-demo
mkdir -p "$data"

# A cluster: one process a node. Nodes speak to each other on ports that are 10000 above (or below) the clients'; etcd has
# the two ports after those. Operators ask a node on the port 8000 above (or below) its clients'.
admin_of() {
  if (($1 + 8000 <= 65535)); then echo "127.0.0.1:$(($1 + 8000))"; else echo "127.0.0.1:$(($1 - 8000))"; fi
}
show_dashboard() { # ADDRESS
  ! $dashboard || [[ -z $1 ]] || printf 'See it in a browser: http://%s/dashboard/\n\n' "$1"
}
pids=() # the nodes, and then etcd
pid_files=() # PORT.pid, so that a node is easy to kill
generator=
# shellcheck disable=SC2317
stop_nodes() {
  trap - EXIT
  trap '' INT TERM # a second Ctrl-C must not leave etcd behind
  # etcd last: nodes that stop hand over to those that are left.
  local pid
  rm -f ${pid_files[@]+"${pid_files[@]}"}
  kill ${generator:+"$generator"} ${pids[@]+"${pids[@]:0:nodes}"} 2>/dev/null || true
  for pid in ${pids[@]+"${pids[@]:0:nodes}"}; do wait "$pid" 2>/dev/null || true; done
  kill ${pids[@]+"${pids[@]:nodes}"} 2>/dev/null || true
  wait || true
}
stop_at_exit() {
  trap stop_nodes EXIT
  trap 'stop_nodes; exit 0' INT TERM
}
wait_for_nodes() {
  # With copies a node may be killed to see what happens; without, one that ends takes the others with it.
  if $etcd; then wait "${pids[@]:0:nodes}" || true; else wait -n || true; fi
  exit 1
}

# Sets `data` to the cluster's folder, `ports` to the first port between nodes, and `how` to the flags by which a node joins.
start_cluster() { # LISTENER-QUERY [SKEINMQD-FLAG...]
  local query=$1 offset=10000 node peers=""
  shift
  ((first_port + nodes + 1 + offset <= 65535)) || offset=-10000
  ports=$((first_port + offset))
  data=$data/cluster
  stop_at_exit
  if $etcd; then
    data=$data-etcd
    how=(--etcd "http://127.0.0.1:$((ports + nodes))")
  else
    for ((node = 0; node < nodes; node++)); do
      peers+=${peers:+,}node-$node=127.0.0.1:$((ports + node))
    done
    how=(--peers "$peers")
  fi
  mkdir -p "$data"
  for ((node = 0; node < nodes; node++)); do
    mkdir -p "$data/node-$node"
    SKEINMQ_ADMIN_LISTEN=$(admin_of $((first_port + node))) \
      "$skeinmqd" --node-id "node-$node" --data-dir "$data/node-$node" \
      --listen "tcp://127.0.0.1:$((first_port + node))$query" \
      --cluster-listen "127.0.0.1:$((ports + node))" "${how[@]}" "$@" 2> >(sed -u "s/^/node-$node  /" >&2) &
    pids+=($!)
    pid_files+=("$build/$((first_port + node)).pid")
    echo $! >"${pid_files[node]}"
  done
  if $etcd; then
    local client=http://127.0.0.1:$((ports + nodes)) peer=http://127.0.0.1:$((ports + nodes + 1))
    # In a session of its own: Ctrl-C is for the nodes.
    setsid etcd --name quickstart --data-dir "$data/etcd" --log-level error --listen-client-urls "$client" \
      --advertise-client-urls "$client" --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
      --initial-cluster "quickstart=$peer" --logger zap &
    pids+=($!)
  fi
}

if $demo; then
  # shellcheck source=deploy/demo/demo.sh
  source "$root/deploy/demo/demo.sh"
  run_demo
fi

run_cluster() {
  start_cluster "" "$@"
  say "Starting $nodes nodes, data in $data"
  cat <<TEXT

Try it in a second terminal, on different nodes:

    mosquitto_pub -p $first_port -t demo/greeting -m hello -q 1 --retain
    mosquitto_sub -p $((first_port + nodes - 1)) -t demo/greeting -C 1

See the cluster:

    $skeinmqctl cluster status --server http://$(admin_of "$first_port")

TEXT
  show_dashboard "$(admin_of "$first_port")"
  ! $etcd || cat <<TEXT
Add a node; it takes its share of the sessions, and hands them over when you stop it:

    $skeinmqd --node-id node-$nodes --data-dir $data/node-$nodes --listen tcp://127.0.0.1:$((first_port + nodes)) \\
      --cluster-listen 127.0.0.1:$((ports + nodes + 2)) --admin-listen $(admin_of $((first_port + nodes))) ${how[*]}

TEXT
  printf 'Ctrl-C stops them.\n\n'
  wait_for_nodes
}
if $cluster; then run_cluster "$@"; fi

# The address of the URL, for the example below.
address=${listen#*://}
address=${address%%\?*}
port=${address##*:}
[[ $port =~ ^[0-9]+$ ]] || port=1883
host=${address%:"$port"}
host=${host#[}
host=${host%]}
case $host in
  0.0.0.0 | "") host=127.0.0.1 ;;
  ::) host=::1 ;;
esac
where=
[[ $host == 127.0.0.1 || $host == localhost ]] || where+=" -h $host"
[[ $port == 1883 ]] || where+=" -p $port"

# Another one on the default port has the default address.
((port == 1883 || port == 0)) || export SKEINMQ_ADMIN_LISTEN="${SKEINMQ_ADMIN_LISTEN-$(admin_of "$port")}"

say "Starting on $listen, data in $data"
cat <<TEXT

Try it in a second terminal:

    mosquitto_pub$where -t demo/greeting -m hello -q 1 --retain
    mosquitto_sub$where -t demo/greeting -C 1

TEXT
show_dashboard "${SKEINMQ_ADMIN_LISTEN-127.0.0.1:9883}"
printf 'Ctrl-C stops the broker.\n\n'
exec "$skeinmqd" --data-dir "$data" --listen "$listen" "$@"
