# shellcheck shell=bash
# Jobs that tests/run.sh runs in the background. Source this with the folder for their logs. What still runs at the exit is ended.
ahead_logs=$1
last_ahead=
declare -A ahead=() # the process of each job that has not been awaited, by name

# Jobs run one after the other, in the time that the foreground leaves idle.
start_ahead() { # NAME COMMAND...
  (
    chrt --idle -p 0 "$BASHPID"
    while kill -0 "$last_ahead" 2>/dev/null; do sleep 1; done
    "${@:2}"
  ) >"$ahead_logs/$1-ahead.log" 2>&1 &
  last_ahead=$!
  ahead[$1]=$!
}

# Ends the idle priority of a process and its descendants: on a busy machine they would never finish.
promote() { # PID
  local child
  chrt --all-tasks --other -p 0 "$1" 2>/dev/null
  for child in $(pgrep -P "$1"); do promote "$child"; done
}

end_with_descendants() { # PID...
  local pid children
  for pid in "$@"; do
    mapfile -t children < <(pgrep -P "$pid")
    kill "$pid" 2>/dev/null
    end_with_descendants "${children[@]}"
  done
}

# Prints the job's output, and returns its exit code.
await() { # NAME
  local code=0
  promote "${ahead[$1]}"
  wait "${ahead[$1]}" || code=$?
  unset "ahead[$1]"
  cat "$ahead_logs/$1-ahead.log"
  return "$code"
}

trap 'end_with_descendants "${ahead[@]}"' EXIT
