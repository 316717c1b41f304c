# shellcheck shell=bash
# The commands of the stages that `.ci/run` lists. As root on Debian, each installs what it needs.

tools=$PWD/target/tmp
# The runner sets them.
declare scratch list_option

# Cargo passes /dev/null to rustc as a program to read. If it is missing, the first redirection of
# root creates an ordinary file, which then fills with the error messages of compiler probes.
if [[ ! -c /dev/null ]]; then
  rm -f /dev/null && mknod -m 666 /dev/null c 1 3
fi

# All stages share the build of `lint`.
if clippy-driver --version >/dev/null 2>&1; then export RUSTC_WORKSPACE_WRAPPER=$PWD/.ci/clippy; fi

stage_format() {
  cargo fmt --version >/dev/null || missing rustfmt
  cargo fmt --all --check
}

stage_lint() {
  need_compiler
  [[ ${RUSTC_WORKSPACE_WRAPPER:-} == "$PWD/.ci/clippy" ]] || missing clippy
  # The compiler's allocator then takes huge pages and keeps them, which spares most page faults.
  export MALLOC_CONF=thp:always,metadata_thp:always,dirty_decay_ms:-1
  cargo build --locked --all-targets
  # That leaves out the suites that `cargo test` does not build.
  cargo build --locked --test '*'
}

stage_scripts() {
  git rev-parse || missing "a git clone"
  need shellcheck shellcheck
  linted '*.sh' .ci/run .ci/clippy .ci/timed | xargs shellcheck --external-sources
  deploy/test-guards.sh
  need mypy mypy
  linted '*.py' | xargs --no-run-if-empty mypy --strict --cache-dir "$tools/mypy"
}

# The settings are those of a user who is not like us, on a large machine. No test may notice them.
stage_tests() {
  need_compiler
  local nowhere=http://127.0.0.1:9
  # Cargo has fetched all that it needs before the proxy is set.
  cargo fetch --locked
  env -u LC_ALL -u LC_MESSAGES LANG=es_ES.UTF-8 TZ='<+1345>-13:45' NO_COLOR=1 TOKIO_WORKER_THREADS=32 \
    {http,https,all}_proxy=$nowhere {HTTP,HTTPS,ALL}_PROXY=$nowhere TELEGRAPH_PROXY=$nowhere \
    TELEGRAPH_JSON=on TELEGRAPH_LANGUAGE=es TELEGRAPH_{CONFIG,PROFILE,DATA_DIR,CA}=/nonexistent \
    TELEGRAPH_{TIMEOUT,LISTEN,MANAGER,LEASE}='not valid' \
    TEST_TIMES="$scratch/times" cargo test --locked --config "target.'cfg(unix)'.runner = '.ci/timed'"

  echo "the test programs that took a second or more:"
  sort -rn "$scratch/times" | awk 'BEGIN { print "  wall    CPU  program" }
    { wall += $1; cpu += $2 + $3 }
    $1 >= 1 { printf "%6.1f %6.1f  %s\n", $1, $2 + $3, $4 }
    END { printf "%6.1f %6.1f  all\n", wall, cpu }'
}

stage_tool_tests() {
  need_compiler
  need git git
  need curl curl
  need jq jq
  need strace strace
  need exiftool libimage-exiftool-perl
  need faketime faketime
  need valgrind valgrind
  cargo build --locked --example seats --example kv_service
  run_ignored tool-tests
}

stage_root_tests() {
  need_compiler
  need_namespaces
  need ip iproute2
  run_ignored root-tests unshare --mount
}

# The README's first command and `cargo build` use the libraries that `cargo test` has compiled.
stage_build_once() {
  need_compiler
  local tested others
  tested=$(libraries test --no-run)
  others=$(libraries build --bin telegraph-demo && libraries build)
  # Those that no test needs are not compiled twice.
  awk 'NR == FNR { crates[$1]; files[$0]; next } $1 in crates && !($0 in files) { print; found = 1 }
    END { exit found }' <(echo "$tested") <(echo "$others") || {
    echo "These are compiled twice. Compare 'cargo tree --format \"{p} {f}\"' with and without"
    echo "'--edges no-dev', and add the features that differ to tests/features/Cargo.toml."
    return 1
  }
}

# The build of the tests has all assertions and overflow checks. `simulation` runs many more seeds.
stage_short_simulation() {
  need_compiler
  cargo build --locked --bin raft-core-sim
  export -f simulate
  seq 6 | SIM_SCRATCH=$scratch xargs -P "$(nproc)" -I{} bash -c 'simulate {}'
}

# Shows the trace of a seed only if it fails. A run that uses the machine's disk is not simulated.
simulate() {
  local trace
  if ! trace=$(TMPDIR=/nonexistent timeout 600 "${CARGO_TARGET_DIR:-target}/debug/raft-core-sim" --replay "$1" 2>&1); then
    printf '%s\n' "$trace" "seed $1 fails"
    return 1
  fi
  echo "seed $1 passes"
}

stage_shipped_build() {
  need_compiler
  # Clippy turns some optimisations off.
  env -u RUSTC_WORKSPACE_WRAPPER deploy/compile.sh
}

# Sets `programs` to the directory of the manager, client and relay that a drill is to run. Cargo
# compiles the shipped ones only once, and a resumed run cannot meet stale ones.
need_programs() {
  need_compiler
  if [[ -n $list_option ]]; then
    programs=$(stage_shipped_build)
    programs=$(realpath "$programs")
    export SHIPPED_PROGRAMS=$programs
  else
    cargo build --locked --bins
    programs=${CARGO_TARGET_DIR:-target}/debug
  fi
  echo "the programs are those in $programs"
}

# The README's command, for one case.
stage_benchmark() {
  need_compiler
  env -u RUSTC_WORKSPACE_WRAPPER cargo bench --locked -p raft-core-benches --bench replication-only -- \
    --exact 'commands on three members/from each of 64 users at once' | tee "$scratch/benchmark"
  grep -q 'thrpt:' "$scratch/benchmark" || { echo "the filter matches no case"; return 1; }
}

stage_workflow() {
  conda_tool actionlint 1.7.12
  actionlint
}

stage_licences() {
  deny deny.toml licenses sources
}

# Fetches RustSec's advisories, unless ADVISORY_DB names a directory with a copy of them.
stage_advisories() {
  if [[ -z ${ADVISORY_DB:-} ]]; then
    git ls-remote https://github.com/RustSec/advisory-db HEAD || missing "the network, or ADVISORY_DB"
    deny deny.toml advisories
    return
  fi
  # cargo-deny reads only a git repository, in a folder that is named after the usual URL.
  local copy=$tools/advisories/advisory-db-3157b0e258782691
  rm -rf "$copy"
  git init --quiet "$copy"
  cp -r "$ADVISORY_DB/crates" "$copy"
  git -C "$copy" -c user.name=gate -c user.email=gate@localhost commit --quiet --allow-empty --message Copy
  sed "/^\[advisories\]/a db-path = '$tools/advisories'" deny.toml >"$tools/advisories/deny.toml"
  deny "$tools/advisories/deny.toml" --disable-fetch advisories
}

# A short batch, which shows that the fuzzer still builds and that its known inputs pass.
stage_fuzzer() {
  need_compiler
  need c++ g++
  env -u RUSTC_WORKSPACE_WRAPPER tests/fuzz/fuzz.sh --seed 1 --inputs 10000
}

stage_bench_programs() {
  need_compiler
  cargo test --locked --bin={abuse,compare,scale}
  # Alone, as the README has it: in the workspace, other packages could supply a missing feature.
  cargo check --locked -p raft-core-benches --bench replication-only
}

# The tests of which `cargo test` runs a smaller case.
stage_large_counts() {
  need_compiler
  KILLS=30 ORDERS=20 cargo test --locked --lib --test={client,nodes,programs} -- --include-ignored five_nodes_started \
    a_million_generated every_three_changes of_ten_thousand_messages kills_of_either_side killing_any_process
}

stage_killed_commands() {
  need_compiler
  run_ignored killed-commands
}

stage_alerts() {
  unpack prometheus
  "$tools/prometheus/usr/bin/promtool" test rules deploy/{,kubernetes/}monitoring/alerts_test.yml
}

# Lints the code behind optional features, which the tests do not build.
stage_features() {
  need_compiler
  cargo clippy --version >/dev/null || missing clippy
  # The fuzzer is outside the workspace, and only a full run builds it.
  cargo tree --locked --manifest-path tests/fuzz/Cargo.toml >/dev/null
  # Alone, because other packages of the workspace could supply a missing feature.
  cargo check --locked -p raft-core-host --features encryption,s3
  cargo clippy --locked --workspace --all-targets --all-features -- -D warnings
}

stage_full_disks() {
  need_compiler
  need_namespaces
  unshare --mount cargo test --locked --test client --test manager -- --ignored a_full_disk
}

# Tables with default settings, within a limit of memory. Either version of control groups serves.
stage_small_container() {
  need_compiler
  ((EUID == 0)) || missing "root, to limit memory"
  run_ignored small-container
}

stage_idle_lines() {
  need_compiler
  cargo test --locked --test relay -- --ignored
}

stage_port_mapping() {
  need_compiler
  need_namespaces
  need ip iproute2
  need nft nftables
  unpack miniupnpd-nftables
  MINIUPNPD=$tools/miniupnpd-nftables/usr/sbin/miniupnpd \
    cargo test --locked --test client -- --ignored port_mapping::
}

# People behind routers and firewalls, with and without a relay.
stage_nat() {
  need_compiler
  need_namespaces
  need ip iproute2
  need nft nftables
  need_programs
  cargo build --locked --bins --test faults
  cargo test --locked --test faults -- --ignored reach::matrix:: reach::faults::
}

# The real programs, on disks that lose what was not synced. Broken syncs have to be found.
stage_power_losses() {
  need_compiler
  [[ -w /dev/fuse ]] || missing "access to /dev/fuse"
  ((EUID == 0)) || need fusermount3 fuse3
  need_programs
  POWER_LOSS_SEED=1 timeout --kill-after 60 1200 tests/system/power_loss.sh
}

# Clusters under faults, in virtual time. A run has to be the same when it is repeated, and a planted
# bug has to be found.
stage_simulation() {
  need_compiler
  cargo test --locked --test nodes -- --ignored slow_state::
  # Clippy turns some optimisations off.
  unset RUSTC_WORKSPACE_WRAPPER
  cargo test --locked --test simulation --config raft-core/sim/optimised.toml -- --ignored --skip a_hundred
}

# The OpenAPI document against a real manager.
stage_api_fuzzing() {
  need_compiler
  python3 -c 'import ensurepip' || install_packages python3-venv || missing "Python with venv"
  SEED=1 bins/manager/tests/fuzz_api.sh
}

stage_browser() {
  need_compiler
  need_namespaces
  need ip iproute2
  need chromedriver chromium chromium-driver fonts-dejavu-core fonts-noto-color-emoji
  python3 -m pip --version >/dev/null || install_packages python3-pip || missing "pip, for axe-core"
  need_programs
  tests/system/faces.sh
}

# The remote web UI behind Caddy, from its Compose file.
stage_web_compose() {
  need_compiler
  docker info >/dev/null 2>&1 || missing "a Docker engine"
  docker compose version >/dev/null 2>&1 || need docker-compose docker-compose
  need caddy caddy
  need curl curl
  need jq jq
  need_programs
  timeout --kill-after 60 600 deploy/telegraph-web/test.sh "$programs"
}

need_nemesis() {
  need_compiler
  need_namespaces
  losetup --find >/dev/null || missing "loop devices"
  local packages=(iproute2 nftables e2fsprogs procps libfaketime strace)
  install_packages "${packages[@]}" || missing "Debian's ${packages[*]}"
}

# Five managers and two clients under each fault of processes, clocks, disks and network, once.
stage_real_faults() {
  need_nemesis
  need_programs
  NEMESIS_SEED=1 timeout --kill-after 60 1500 tests/system/nemesis.sh
}

# A hosted service under one seed of faults and an operator's mistakes. Then each kind of kill and of
# power loss hits it once, on tables and on SQLite, and the losses must find SQLite's broken syncs.
stage_operator() {
  need_nemesis
  [[ -w /dev/fuse ]] || missing "access to /dev/fuse"
  timeout --kill-after 60 1500 tests/system/hosted.sh 1
  timeout --kill-after 60 600 tests/system/hosted.sh --kills 1 4 tables
  timeout --kill-after 60 600 tests/system/hosted.sh --kills 1 4 closures
  timeout --kill-after 60 600 tests/system/hosted.sh --power-losses 1 8 tables
  timeout --kill-after 60 900 tests/system/hosted.sh --power-losses 1 11 sqlite
  timeout --kill-after 60 900 tests/system/hosted.sh --unsynced
}

stage_containers() {
  need_object_store
  ((EUID == 0)) || missing "root, to change Docker's volumes"
  docker info >/dev/null 2>&1 || missing "a Docker engine"
  docker compose version >/dev/null 2>&1 || need docker-compose docker-compose
  need_programs
  timeout --kill-after 60 2400 deploy/test-swarm.sh --programs "$programs"
}

# A published Swarm stack of the last release is upgraded while its people talk.
stage_swarm_upgrade() {
  docker info >/dev/null 2>&1 || missing "a Docker engine"
  need_history
  need curl curl
  need_programs
  tests/compatibility/build-release.sh "$(tail -n 1 tests/compatibility/releases/order.txt)"
  timeout --kill-after 60 1500 deploy/test-swarm.sh --programs "$programs" upgrade
}

# One journey of people on each layout that docs/server/deploy.md describes.
stage_journey() {
  need_object_store
  docker info >/dev/null 2>&1 || missing "a Docker engine"
  docker compose version >/dev/null 2>&1 || need docker-compose docker-compose
  need pgrep procps
  need systemd-nspawn systemd-container
  need debootstrap debootstrap debian-archive-keyring
  if [[ ! -d $tools/debian ]]; then
    rm -rf "$tools/debian.new"
    mkdir -p "$tools"
    # shellcheck disable=SC2016 # The variable is apt's.
    apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p |
      xargs debootstrap --variant=minbase --include=systemd,dbus,iproute2 bookworm "$tools/debian.new" >/dev/null
    mv "$tools/debian.new" "$tools/debian"
  fi
  need_programs
  TELEGRAPH_DEBIAN=$tools/debian timeout --kill-after 60 1500 deploy/test-journey.sh "$programs"
}

# `cargo test` opens only the data of the oldest and the newest release, and not that of the ledger.
stage_stored_data() {
  need_programs
  cargo build --locked --bins --examples
  tests/compatibility/build-ledger.sh . "${CARGO_TARGET_DIR:-target}/debug"
  ALL_RELEASES=1 cargo test --locked --test compatibility -- --include-ignored stored:: --skip a_release_is_recorded
}

need_history() {
  [[ $(git rev-parse --is-shallow-repository) == false ]] || missing "the history: git fetch --unshallow"
}

need_releases() {
  need_history
  need faketime faketime
  need curl curl
  need_nemesis
  need_programs
}

# The pages and examples of the last release, with the present crates and programs.
stage_previous_manual() {
  need_compiler
  need_history
  need curl curl
  need jq jq
  need patch patch
  need python3 python3
  need age-keygen age
  need sqlite3 sqlite3
  tests/compatibility/manual.sh
}

# Rolling upgrades from the last release, and rollbacks to it.
stage_previous_release() {
  need_releases
  tests/compatibility/mixed.sh
  tests/system/hosted.sh --upgrade
}

# The operator's fault test must find the known faults of earlier releases.
stage_known_faults() {
  need_releases
  tests/system/hosted.sh --find-bugs
}

# Managers as processes on a network that is cut and renumbered.
stage_drills() {
  need_compiler
  need_namespaces
  need ip iproute2
  need_programs
  cargo build --locked --bins --test drills
  cargo test --locked --test drills -- --ignored
}

# Debian 13's engine has containerd's image store, and also runs on Debian 12.
unpack_new_engine() (
  local mirror package apt=(apt-get -qq -o "Dir=$tools/engine.apt" -o APT::Sandbox::User=root)
  # shellcheck disable=SC2016 # The variable is apt's.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  mkdir -p "$tools"/engine.apt/{etc/apt/{preferences,sources.list}.d,var/{lib/apt/lists,cache/apt/archives}/partial}
  cd "$tools/engine.apt" || exit
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:-http://deb.debian.org/debian} trixie main" \
    >etc/apt/sources.list
  { "${apt[@]}" update && "${apt[@]}" download docker.io containerd; } || missing "Debian 13's docker.io and containerd"
  for package in ./*.deb; do dpkg --extract "$package" root; done
  mv root "$tools/engine"
)

drill_hosts() {
  need_compiler
  need_namespaces
  command -v dockerd >/dev/null || missing "a Docker engine"
  need ip iproute2
  need curl curl
  need jq jq
  [[ -d $tools/engine ]] || unpack_new_engine
  need_programs
  cargo build --locked --example seats
  TELEGRAPH_NEW_ENGINE=$tools/engine TELEGRAPH_SEATS=${CARGO_TARGET_DIR:-target}/debug/examples/seats \
    timeout --kill-after 60 3600 deploy/test-hosts.sh "$programs" "$@"
}

# The manual's upgrades, power cuts, restores and replacements of hosts, on three Docker engines.
stage_swarm_hosts() {
  drill_hosts three_zones
}

# The other layouts on several engines, and stacks whose voters have left their data.
stage_swarm_layouts() {
  conda_tool minio 2025.01.20 minio-server
  unpack docker-registry
  PATH=$PATH:$tools/docker-registry/usr/bin
  drill_hosts two_hosts from_file
  drill_hosts one_host tutorial
}

stage_live_alerts() {
  need_compiler
  need_namespaces
  need ip iproute2
  need curl curl
  need jq jq
  unpack prometheus
  need_programs
  deploy/monitoring/test-live.sh "$programs" "$tools/prometheus/usr/bin/prometheus"
}

need_object_store() {
  need_compiler
  need_namespaces
  need ip iproute2
  need age age
  need curl curl
  need jq jq
  need openssl openssl
  conda_tool minio 2025.01.20 minio-server
}

# Encrypted backups of a hosted service and of managers, in a MinIO that also fails.
stage_object_store() {
  need_object_store
  need nft nftables
  NUMBERS=$(cargo build --locked --bins --example seats --test numbers --message-format json-render-diagnostics |
    jq --raw-output 'select(.target.name == "numbers") | .executable')
  export NUMBERS
  timeout --kill-after 60 1500 deploy/kubernetes/tests/object-store.sh "${CARGO_TARGET_DIR:-target}/debug"
}

# The commands of docs/operating/kubernetes.md on one real node, and managers that return from MinIO.
stage_kubernetes() {
  need_object_store
  [[ -f /sys/fs/cgroup/cpuset/tasks ]] || missing "control groups of version 1"
  docker info >/dev/null 2>&1 || missing "a Docker engine"
  need ctr containerd
  need iptables iptables
  [[ -x $tools/kubernetes/bin/kubelet ]] || micromamba create --quiet --yes --prefix "$tools/kubernetes" \
    --channel conda-forge kubernetes-{server,node,client}=1.34 etcd coredns || missing "micromamba, to install Kubernetes"
  unpack containernetworking-plugins
  unpack prometheus
  PATH=$tools/kubernetes/bin:$tools/prometheus/usr/bin:$PATH
  cargo build --locked --bins --example seats
  local programs=${CARGO_TARGET_DIR:-target}/debug
  timeout --kill-after 60 3600 deploy/kubernetes/tests/kubernetes.sh "$programs" "$tools/containernetworking-plugins/usr/lib/cni"
  timeout --kill-after 60 1500 deploy/kubernetes/tests/object-store.sh "$programs" managers
}

stage_rustdoc() {
  need_compiler
  RUSTDOCFLAGS="-D warnings" cargo doc --locked --workspace --no-deps --document-private-items
}

# What people get outside of this workspace: a release, and programs and libraries by git.
stage_packages() {
  need_compiler
  need_namespaces
  git rev-parse || missing "a git clone"
  need ip iproute2
  need dpkg-shlibdeps dpkg-dev
  need systemd-analyze systemd
  need desktop-file-validate desktop-file-utils
  need gio libglib2.0-bin
  need python3 python3
  PATH=$PATH:$tools/cargo-deb/bin
  command -v cargo-deb >/dev/null || env -u RUSTC_WORKSPACE_WRAPPER cargo install --quiet --locked --debug \
    --root "$tools/cargo-deb" cargo-deb@3.8.0
  bins/release/test.sh
  peer-messaging/sdk/test-outside.sh
}

# The packages as they would be published, in a registry on disk. The README's counter is built from
# them, and then goes through the failover of the README's picture.
stage_registry() {
  need_compiler
  git rev-parse || missing "a git clone"
  need curl curl
  need jq jq
  need python3 python3
  need_sqlite
  raft-core/test-registry.sh
  docs/pictures/failover.sh "${CARGO_TARGET_DIR:-target}/registry/debug/counter" "$scratch/failover.svg"
}

# A service on raft-core-host, built and deployed outside of this workspace.
stage_host() {
  need_compiler
  docker info >/dev/null 2>&1 || missing "a Docker engine"
  git rev-parse || missing "a git clone"
  need curl curl
  python3 -c 'import ensurepip' || install_packages python3-venv || missing "Python with venv"
  need age-keygen age
  need sqlite3 sqlite3
  need /usr/sbin/nginx nginx-light
  need javac default-jdk-headless
  if ! node --experimental-eventsource --eval EventSource 2>/dev/null; then
    micromamba create --quiet --yes --prefix "$tools/node" --channel conda-forge nodejs=22 ||
      missing "Node 20.18 or later, or micromamba to install it"
    PATH=$tools/node/bin:$PATH
  fi
  raft-core/host/test-outside.sh
}

# The long tests of raft-core-sqlite, and its oldest rusqlite on the SQLite of the system.
stage_sqlite() {
  need_compiler
  need_sqlite
  need_namespaces
  need ip iproute2
  need nft nftables
  run_ignored sqlite unshare --mount
  raft-core/sqlite/test-versions.sh
}

# A public database, which the repository does not contain, on a cluster of raft-core-sqlite.
stage_chinook() {
  need_compiler
  if [[ ! -v CHINOOK_DB ]]; then
    local name=Chinook_Sqlite_AutoIncrementPKs.sqlite
    local folder=https://raw.githubusercontent.com/lerocha/chinook-database/master/ChinookDatabase/DataSources
    CHINOOK_DB=$tools/$name
    curl --fail --silent --location --create-dirs --output "$CHINOOK_DB" "$folder/$name" || rm -f "$CHINOOK_DB"
  fi
  [[ -f $CHINOOK_DB ]] || missing "the Chinook database in CHINOOK_DB; see raft-core/sqlite/tests/sqlite/chinook.rs"
  CHINOOK_DB=$(realpath "$CHINOOK_DB") run_ignored chinook
}

# Arm Linux, macOS and Windows, as far as Linux on x86 can check them.
stage_systems() {
  local rust=1.100
  local cross=$tools/cross-$rust
  need_compiler
  need aarch64-linux-gnu-gcc gcc-aarch64-linux-gnu libc6-dev-arm64-cross
  need qemu-aarch64 qemu-user
  need curl curl
  need x86_64-w64-mingw32-gcc gcc-mingw-w64-x86-64-win32
  need wine wine wine64
  if [[ ! -x $cross/bin/rustc ]] && ! rustup target add aarch64-{apple-darwin,unknown-linux-gnu} x86_64-pc-windows-gnu; then
    # For Arm Linux and MinGW, conda-forge has only the sources of std.
    micromamba create --quiet --yes --no-deps --prefix "$cross" --channel conda-forge \
      rust{,-src,-std-x86_64-unknown-linux-gnu,-std-aarch64-apple-darwin}="$rust" ||
      missing "Rust's targets for Arm Linux, macOS and Windows, from rustup or micromamba"
  fi
  cargo build --locked --example seats
  PATH=$cross/bin:$PATH
  bins/release/test-arm.sh "${CARGO_TARGET_DIR:-target}/debug/examples/seats"
  bins/release/test-systems.sh macos
  bins/release/test-systems.sh windows
}

# The manual as a book. It fails on a broken link, or on a page that the table of contents lacks.
stage_book() {
  git rev-parse || missing "a git clone"
  need python3 python3
  conda_tool mdbook 0.5.2
  docs/book/build.py
}

# Runs each test that is ignored with a reason that ends in `.ci/run STAGE`, and fails unless all of
# them have passed. Further arguments are a command that starts cargo.
run_ignored() {
  local names passed
  mapfile -t names < <(files '*.rs' | xargs grep -hA3 "^ *#\[ignore = .*\.ci/run $1\"\]" |
    sed -nE 's/^ *(async )?fn (\w+).*/\2/p')
  ((${#names[@]})) || { echo "no test names the stage $1"; return 1; }
  "${@:2}" cargo test --locked --tests -- --ignored "${names[@]}" | tee "$scratch/ignored"
  passed=$(awk '/^test result:/ { passed += $4 } END { print passed }' "$scratch/ignored")
  ((passed == ${#names[@]})) || { echo "${#names[@]} tests name the stage $1, but $passed ran"; return 1; }
}

# Runs a cargo command, and prints the package and the file of each library that it uses.
libraries() {
  cargo "$@" --locked --message-format json-render-diagnostics |
    sed -nE 's/.*"package_id":"([^"]*)".*"([^"]*\.rmeta)".*/\1 \2/p' | grep .
}

# Runs checks of cargo-deny with a configuration, on each workspace that has a lock file.
deny() {
  conda_tool cargo-deny 0.19.0
  local lock
  for lock in $(files '*Cargo.lock'); do
    cargo-deny --locked --log-level error --manifest-path "${lock%.lock}.toml" check --config "$(realpath "$1")" "${@:2}"
  done
}

# Takes a program from conda-forge in the given version, unless it is installed. A third argument names its package.
conda_tool() {
  PATH=$PATH:$tools/$1/bin
  command -v "$1" >/dev/null || micromamba create --quiet --yes --prefix "$tools/$1" --channel conda-forge "${3:-$1}=$2" ||
    missing "$1 $2, or micromamba to install it"
}

# Prints the files that match, but for those that are older than their lint.
linted() {
  files "$@" | grep -vxFf .ci/unlinted
}

install_packages() {
  local command=(apt-get install -y -qq --no-install-recommends "$@")
  ((EUID == 0)) && { "${command[@]}" || { apt-get update -qq && "${command[@]}"; }; } >/dev/null
}

# Both take a program, and the packages that bring it.
have() { command -v "$1" >/dev/null || install_packages "${@:2}"; }
need() { have "$@" || missing "$1 (Debian: ${*:2})"; }

need_compiler() { need cc gcc libc6-dev; }
need_sqlite() { [[ -f /usr/include/sqlite3.h ]] || install_packages libsqlite3-dev || missing libsqlite3-dev; }
need_namespaces() { unshare --net --mount true || missing "root, for network and mount namespaces"; }

# Unpacks a package below the tools. Installing it would start its service.
unpack() (
  rm -rf "${tools:?}/$1"
  mkdir -p "$tools/$1"
  cd "$tools/$1" || exit
  apt-get download -qq "$1" || { apt-get update -qq && apt-get download -qq "$1"; } ||
    missing "Debian's package $1"
  dpkg -x ./*.deb .
)
