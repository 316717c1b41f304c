#!/usr/bin/env bash
# Runs the programs of a release's .deb files and archives with the libraries of Debian 12 and 13, and
# with the name services of a desktop. Needs root, and Debian's archive among apt's sources.
#
#   bins/release/test-lookups.sh RELEASE
set -euo pipefail
release=$(realpath "${1:?name the directory of a release}")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# shellcheck disable=SC2016 # The variable is apt's.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)

# Creates the directory `root` with the libraries of a suite.
make_root() {
  local file apt=(apt-get -qq -o "Dir=$PWD" -o APT::Sandbox::User=root)
  mkdir -p etc/apt/{preferences,sources.list}.d var/{lib/apt/lists,cache/apt/archives}/partial root/{etc,proc,tmp,usr/local}
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:-http://deb.debian.org/debian} $1 main" \
    >etc/apt/sources.list
  "${apt[@]}" update
  "${apt[@]}" download libc6 libgcc-s1 libcap2 libnss-mdns libnss-myhostname
  for file in ./*.deb "$release"/*.deb; do dpkg --extract "$file" root; done
  for file in "$release"/*.tar.gz; do tar -xf "$file" --strip-components 1 -C root/usr/local; done
  for file in lib lib64; do [[ -e root/$file ]] || ln -s "usr/$file" root; done
  echo 'hosts: files mdns4_minimal [NOTFOUND=return] myhostname dns' >root/etc/nsswitch.conf
  echo 'only for this test' >root/password
}

# Only `myhostname` knows the machine's own name, and nobody knows the other two.
look_up() {
  local bin=$1 name code ca=$1-data/certs/ca.pem
  ip link set lo up
  hostname desktop
  chroot root "$bin/telegraph-relay" --version
  chroot root "$bin/telegraph-manager" serve --dev --data-dir "$bin-data" --rest-listen 0.0.0.0:8000 --bcrypt-cost 4 --registration open &
  until chroot root "$bin/telegraph-manager" health --manager desktop --ca "$ca"; do kill -0 $!; sleep 0.5; done
  local client=(chroot root "$bin/telegraph" --ca "$ca" --password-file /password register alice)
  "${client[@]}" --profile "$bin-alice" --manager desktop --timeout 60
  for name in nobody.test nobody.local; do
    code=0
    "${client[@]}" --profile "$bin-$name" --manager $name --timeout 2 || code=$?
    ((code == 69))
  done
}
export -f look_up

for suite in bookworm trixie; do
  mkdir "$scratch/$suite"
  cd "$scratch/$suite"
  make_root $suite
  for bin in /usr/bin /usr/local/bin; do
    timeout --signal KILL 120 unshare --net --uts --pid --mount-proc=root/proc --kill-child \
      bash -ec "look_up $bin" >log 2>&1 || { tail log >&2; exit 1; }
    echo "the programs in $bin look up names on $suite"
  done
done
