#!/usr/bin/env bash
# Lays out the files of each image: the program, the libraries that it loads, and all their licences.
# Called by build-image.sh and Dockerfile.source.
#
#   deploy/image-files.sh PROGRAMS DIRECTORY
set -euo pipefail
built=$(realpath "$1") out=$(realpath -m "$2")
cd "$(dirname "$0")/.."
umask 022

# Prints the versions, sources and licences of glibc and libgcc, as this system has them.
system_notices() {
  echo "The shared libraries in this image are unchanged copies from $(sed -n 's/^PRETTY_NAME=//p' /etc/os-release)."
  echo "You may replace them with your own. That distribution publishes their source code."
  if [[ -f /usr/share/doc/libc6/copyright ]]; then
    # shellcheck disable=SC2016 # The variables are dpkg's.
    dpkg-query --show --showformat '  apt-get source ${source:Package}=${source:Version}\n' libc6 libgcc-s1
    tail -n +1 /usr/share/doc/{libc6,libgcc-s1}/copyright /usr/share/common-licenses/{LGPL-2.1,GPL-2,GPL-3}
  else
    getconf GNU_LIBC_VERSION
    tail -n +1 /usr/share/licenses/{glibc,libgcc}/* ||
      echo "the image lacks licences of system libraries: build it with --in-docker before you pass it on" >&2
  fi
}

pack() {
  local root=$out/$1 library installed=$built/../share/doc/$2/THIRD-PARTY.gz
  install -D -m 644 -t "$root/licences" LICENSE-{APACHE,MIT}
  strip -o "$root/$2" "$built/$2"
  for library in $(ldd "$built/$2" | grep -o '/[^ ]*'); do install -D "$library" "$root$library"; done
  system_notices | gzip --no-name >"$root/licences/SYSTEM-LIBRARIES.gz"
  if [[ -f $installed ]]; then
    cp "$installed" "$root/licences/"
  elif command -v cargo >/dev/null; then
    bins/release/notices.sh "$2" | gzip --no-name >"$root/licences/THIRD-PARTY.gz"
  else
    echo "without cargo, the image lacks the licences of the crates in $2: do not pass it on" >&2
  fi
}

# The roots by which a manager verifies S3, and a client the push services.
# On Debian, the CAs that were added to this machine stay out of the image.
pack_roots() {
  local roots=(/usr/share/ca-certificates/mozilla/*.crt) licence=/usr/share/doc/ca-certificates/copyright
  [[ -f ${roots[0]} ]] || roots=(/etc/ssl/certs/ca-certificates.crt)
  [[ -f ${roots[0]} ]] || roots=(/etc/pki/tls/certs/ca-bundle.crt)
  [[ -f ${roots[0]} ]] || { echo "without ca-certificates, the image of the $1 needs $2" >&2; return; }
  mkdir -p "$out/$1/etc/ssl/certs"
  awk 1 "${roots[@]}" >"$out/$1/etc/ssl/certs/ca-certificates.crt"
  [[ ! -f $licence ]] || gzip --no-name <"$licence" >"$out/$1/licences/CA-CERTIFICATES.gz"
}

pack manager telegraph-manager
pack_roots manager "AWS_CA_BUNDLE for S3"
pack client telegraph
pack_roots client "SSL_CERT_FILE for notifications"
pack relay telegraph-relay
