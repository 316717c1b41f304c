#!/usr/bin/env bash
# Unpacks the etcd of Debian unstable into the build directory, and prints the path of the program.
# It installs nothing, and needs apt and Debian's keyring.
set -euo pipefail
cd "$(dirname "$0")/.."
directory=$(realpath -m "${CARGO_TARGET_DIR:-target}/tmp/etcd")
if [[ ! -x $directory/usr/bin/etcd ]]; then
  mkdir -p "$directory/lists/partial"
  cd "$directory"
  keyring=/usr/share/keyrings/debian-archive-keyring.gpg
  echo "deb [signed-by=$keyring] http://deb.debian.org/debian unstable main" >sources.list
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD")
  "${apt[@]}" update >&2
  "${apt[@]}" download etcd-server >&2
  dpkg -x etcd-server_*.deb .
fi
echo "$directory/usr/bin/etcd"
