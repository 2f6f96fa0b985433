# shellcheck shell=bash disable=SC2034,SC2154
# --demo of deploy/quickstart.sh, which sources this file after the build. It uses that script's variables and functions.

# Prints only a failure.
demo_ctl() {
  local output
  output=$("$skeinmqctl" --server "http://$(admin_of "$first_port")" "$@" 2>&1) || fail "--demo: $output"
}

# Otherwise the demo could create its users in another broker.
require_free_ports() {
  local port address
  for ((port = first_port; port < first_port + nodes; port++)); do
    for address in "127.0.0.1:$port" "$(admin_of "$port")"; do
      ! (: <>"/dev/tcp/${address/://}") 2>/dev/null || fail "--demo: $address is in use: stop that program, or choose another --port"
    done
  done
}

# The nodes inherit the lock, so it lasts while any of them runs.
empty_demo_folder() {
  exec 9<"$data"
  flock -n 9 || fail "--demo: another demo is running in $data: stop it first"
  rm -rf "$data/node" "$data/cluster" "$data/cluster-etcd"
}

start_demo_nodes() {
  local config=(--config "$root/deploy/demo/broker.yaml") query='?name=devices&authentication=fleet&allow_anonymous=true' pid
  # For the dashboard's "Try topics". The system picks the port, and no other web page may connect.
  local browser=(--listen "ws://127.0.0.1:0${query/devices/browser}&origins=http://$(admin_of "$first_port")")
  if $cluster; then
    start_cluster "$query" "${config[@]}" "${browser[@]}"
  else
    stop_at_exit
    "$skeinmqd" "${config[@]}" --data-dir "$data/node" --listen "$listen$query" "${browser[@]}" \
      --admin-listen "$(admin_of "$first_port")" &
    pids+=($!)
  fi
  # A cluster can settle before its last node has joined, so each node is asked.
  local port
  for ((port = first_port; port < first_port + nodes; port++)); do
    until "$skeinmqctl" --server "http://$(admin_of "$port")" cluster wait --timeout 1 &>/dev/null; do
      for pid in "${pids[@]}"; do kill -0 "$pid" 2>/dev/null || fail "--demo: the broker did not start; the reason is above"; done
    done
  done
}

set_up_fleet() { # PASSWORD
  local sensor
  demo_ctl roles add device --publish 'fleet/%u/telemetry' --publish 'fleet/%u/job' --read 'fleet/%u/commands'
  demo_ctl roles add backend --publish 'fleet/+/commands' --read 'fleet/+/telemetry' --read 'alarms/#' --share 'jobs/fleet/+/job'
  {
    echo name,password,roles,client_id
    echo "backend,$1,backend,"
    for sensor in sensor-{1..50}; do echo "$sensor,$1,device,$sensor"; done
  } | demo_ctl users import - --format csv --device-secrets
  demo_ctl apply -f "$root/deploy/demo/definitions.yaml"
}

run_demo() {
  local password admin
  password=$(</proc/sys/kernel/random/uuid)
  admin=$(admin_of "$first_port")
  unset "${!SKEINMQ@}" # they are meant for the user's own brokers
  require_free_ports
  empty_demo_folder
  say "Starting the demo, data in $data"
  start_demo_nodes
  set_up_fleet "$password"
  SKEINMQ_BENCH_PASSWORD=$password "$build/cmd/skeinmq-bench/skeinmq-bench" demo \
    --port "$(seq -s, "$first_port" $((first_port + nodes - 1)))" &
  generator=$!
  say "The demo is running"
  cat <<TEXT

50 sensors send readings and jobs, and receive commands. sensor-3 runs hot now and then: its retained
alarm comes, and an empty message clears it.
sensor-41 to sensor-50 sleep half of the time, so their commands wait. Two sensors are faulty:
sensor-7 sends broken JSON, and sensor-13 publishes on a forbidden topic, for which it gets PUBACK 0x87.

Try it in a second terminal:

    mosquitto_sub -p $first_port -t 'alarms/#' -v -C 1
    $skeinmqctl --server http://$admin publish fleet/sensor-1/commands --message reboot --wait
    $skeinmqctl --server http://$admin clients problems

TEXT
  show_dashboard "$admin"
  printf 'Ctrl-C stops the demo. Its next start discards the data of this run.\n\n'
  wait_for_nodes
}
