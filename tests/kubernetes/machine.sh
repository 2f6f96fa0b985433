#!/usr/bin/env bash
# Runs a command on what a kubelet takes for a machine: network, mount, process, host name, IPC and cgroup namespaces of its own.
#
# Usage: tests/kubernetes/machine.sh FOLDER COMMAND...
#
# The real machine's network, firewall and sysctls stay as they are. The only trace outside FOLDER is one new cgroup, which is removed
# at the end. When the command ends, so does everything that it has started.
set -euo pipefail

# The mount point and the kind of each cgroup hierarchy, and this process's group in it.
hierarchies() {
  local controllers path
  if [[ -e /sys/fs/cgroup/cgroup.controllers ]]; then
    echo "/sys/fs/cgroup v2 /" # below the root: a group with processes of its own passes no controllers on
    return
  fi
  while IFS=: read -r _ controllers path; do
    [[ -z $controllers ]] || echo "/sys/fs/cgroup/${controllers#name=} $controllers $path"
  done </proc/self/cgroup
}

make_cgroups() { # NAME
  local point kind path group
  while read -r point kind path; do
    group=$point$path/$1
    mkdir "$group"
    groups+=("$group")
    if [[ $kind == cpuset ]]; then
      cat "$point$path/cpuset.cpus" >"$group/cpuset.cpus"
      cat "$point$path/cpuset.mems" >"$group/cpuset.mems"
    fi
    # The share of eight processes, not of one.
    [[ ! -e $group/cpu.shares ]] || echo 8192 >"$group/cpu.shares"
  done < <(hierarchies)
}

remove_cgroups() {
  local group
  for group in "${groups[@]}"; do
    for _ in {1..50}; do
      find "$group" -depth -type d -delete 2>/dev/null && break
      sleep 0.2
    done
    [[ ! -d $group ]] || echo "machine.sh: the cgroup $group is still in use" >&2
  done
}

# Only the new cgroup and those below it can be seen. /sys is read-only.
mount_cgroups() {
  local point kind known controller
  known=$(hierarchies)
  umount --lazy /sys
  mount -t sysfs -o ro sysfs /sys
  if [[ $known == *" v2 "* ]]; then
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mkdir /sys/fs/cgroup/init
    echo $$ >/sys/fs/cgroup/init/cgroup.procs
    return
  fi
  mount -t tmpfs cgroups /sys/fs/cgroup
  while read -r point kind _; do
    mkdir "$point"
    mount -t cgroup -o "${kind/name=/none,name=}" cgroup "$point"
    for controller in ${kind//,/ }; do [[ $kind != *,* ]] || ln -s "$point" "/sys/fs/cgroup/$controller"; done
  done <<<"$known"
}

# Only those of the network namespace can be written. Those that the kubelet insists on are plain files.
guard_sysctls() {
  local name
  mount --bind /proc/sys/net /proc/sys/net
  mount --rbind /proc/sys /proc/sys
  mount -o remount,bind,ro /proc/sys
  for name in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_maxkeys,keys/root_maxbytes}; do
    cat "/proc/sys/$name" >"/run/${name//\//.}"
    mount --bind "/run/${name//\//.}" "/proc/sys/$name"
  done
}

make_network() {
  hostname machine
  ip link set lo up
  ip link add pods type bridge
  ip address add 10.244.0.1/16 dev pods
  ip link set pods address 02:00:0a:f4:00:01 up
  ip route add default dev pods
  echo 1 >/proc/sys/net/ipv4/ip_forward
  echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables
  [[ -n ${SCENARIO_IPV6-} ]] || return 0
  ip address add fd00:244::1/64 dev pods nodad
  ip -6 route add default dev pods
  echo 1 >/proc/sys/net/ipv6/conf/all/forwarding
  echo 1 >/proc/sys/net/bridge/bridge-nf-call-ip6tables
}

if [[ $1 == --inside ]]; then
  folder=$2
  mount_cgroups
  mount -t tmpfs run /run
  for name in lib log; do
    mkdir "$folder/$name"
    mount --bind "$folder/$name" "/var/$name"
  done
  guard_sysctls
  mount --make-rshared / # among the new namespace's own mounts: unshare has made them private
  make_network
  "${@:3}" # not exec: the first process reaps orphans
  exit
fi

groups=()
trap remove_cgroups EXIT
make_cgroups "skeinmq-test-$$"
(
  for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
  exec unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc "${BASH_SOURCE[0]}" --inside "$@"
) &
machine=$!
trap 'kill -KILL "$machine"' INT TERM
wait "$machine"
