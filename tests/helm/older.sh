# shellcheck shell=bash
# Sourced by the scripts that upgrade from an older commit. tests/helm/older.py reads what it exports.

# Exports OLDER_SOURCE and OLDER_SKEINMQD. Builds the programs in build/older/, unless OLDER_SKEINMQD is set.
build_older() { # ROOT COMMIT
  local root=$1 commit build joined
  commit=$(git -C "$root" rev-parse --verify --quiet "$2^{commit}") || {
    echo "The repository has no commit $2; a shallow clone needs git fetch --unshallow" >&2
    exit 2
  }
  export OLDER_SOURCE=$root/build/older/$commit
  if [[ ! -d $OLDER_SOURCE ]]; then
    mkdir -p "$OLDER_SOURCE.new"
    git -C "$root" archive "$commit" | tar -x -C "$OLDER_SOURCE.new"
    mv "$OLDER_SOURCE.new" "$OLDER_SOURCE"
  fi
  if [[ -z ${OLDER_SKEINMQD-} ]]; then
    # Without optimisation and with joined sources, which 43dda70 does not allow. The commit's own CMake files add ccache.
    build=$OLDER_SOURCE/build
    joined=OFF
    ! grep -q CMAKE_UNITY_BUILD "$OLDER_SOURCE/CMakePresets.json" || joined=ON
    cmake -G Ninja -S "$OLDER_SOURCE" -B "$build" -DCMAKE_BUILD_TYPE=None -DCMAKE_CXX_FLAGS="-O0 -DNDEBUG -w" \
      -DCMAKE_UNITY_BUILD="$joined" -DSKEIN_WERROR=OFF -DSKEIN_TESTS=OFF -DSKEIN_BENCH=OFF -DSKEINMQ_DASHBOARD=OFF \
      -Wno-dev --log-level=WARNING
    cmake --build "$build" -j "$(nproc)" --target skeinmqd skeinmqctl
    OLDER_SKEINMQD=$build/cmd/skeinmqd/skeinmqd
  fi
  OLDER_SKEINMQD=$(realpath "$OLDER_SKEINMQD")
  export OLDER_SKEINMQD
}
