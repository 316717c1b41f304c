#!/usr/bin/env bash
# Builds the images `telegraph-manager`, `telegraph` and `telegraph-relay`. No registry is needed.
#
#   deploy/build-image.sh                    as they are shipped; takes about 15 minutes on 2 cores
#   deploy/build-image.sh --profile release  optimised less, in two thirds of the time
#   deploy/build-image.sh --programs DIR     with programs that exist already
#   deploy/build-image.sh --in-docker        without a Rust toolchain, but with a registry
#
# --tag TAG names the images (default: the version, and `latest`); --quick skips the measurements.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
set -euo pipefail
cd "$(dirname "$0")/.."
source deploy/common.sh

version=$(sed -n '/^\[workspace.package\]/,/^version/s/^version = "\(.*\)"/\1/p' Cargo.toml)
profile=dist programs='' tag='' is_quick=''
while (($#)); do
  case $1 in
    --profile) profile=$2; shift ;;
    --programs) programs=$2; shift ;;
    --in-docker) profile='' ;;
    --tag) tag=$2; shift ;;
    --quick) is_quick=yes ;;
    *) sed -n '2,9s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
  esac
  shift
done

check_tools
[[ -n $programs || -z $profile ]] || check_compiler
[[ -z $programs$profile ]] || check_packing

context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
mkdir "$context"/{manager,client,relay}
# A new volume takes owner and mode from the directory in the image.
install -d -m 700 "$context"/owned-by-manager/{data,certs,backups,relay,socket} "$context/owned-by-client/profile"

if [[ -z $programs && -z $profile ]]; then
  docker build --quiet --file deploy/Dockerfile.source --tag telegraph-source \
    --build-arg "TELEGRAPH_COMMIT=$(git describe --always --abbrev=7 --exclude='*' --dirty=.dirty 2>/dev/null)" .
  container=$(docker create telegraph-source)
  docker cp "$container:/files/." "$context"
  docker rm "$container" >/dev/null
else
  [[ -n $programs ]] || programs=$(deploy/compile.sh "$profile")
  deploy/image-files.sh "$programs" "$context"
fi

# Lists what a program is made of, in the format CycloneDX, which scanners find in the image.
list_components() {
  if ! type cargo jq >/dev/null 2>&1; then
    echo "no list of components: it needs cargo and jq" >&2
    return
  fi
  cargo tree --locked --package "$2" --edges normal --prefix none --format '{p}|{l}' |
    sed 's/ (\*)$//; s/ (.*)|/|/' | sort -u |
    jq --raw-input --null-input --arg version "$version" --arg name "$2" \
      --arg libc "$(getconf GNU_LIBC_VERSION | cut -d' ' -f2)" '
      [inputs | capture("^(?<name>\\S+) v(?<version>[^ |]+)\\|(?<license>.*)$")
        | { type: "library", name, version, purl: "pkg:cargo/\(.name)@\(.version)" }
          + if .license == "" then {} else
              { licenses: [{ expression: (.license | gsub("/"; " OR ")) }] } end]
      | { bomFormat: "CycloneDX", specVersion: "1.5", version: 1,
          metadata: { component: { type: "application", name: $name, version: $version } },
          components: (. + [{ type: "library", name: "glibc", version: $libc }]) }' \
      >"$context/$1/sbom.cdx.json"
}
list_components manager telegraph-manager
list_components client telegraph-client
list_components relay telegraph-relay-program

# Telegraph's own, and those of glibc, libgcc and the crates in /licences/THIRD-PARTY.gz.
licences='(MIT OR Apache-2.0) AND LGPL-2.1-or-later AND GPL-3.0-or-later WITH GCC-exception-3.1'
licences+=' AND LicenseRef-THIRD-PARTY'
revision=$(git rev-parse HEAD 2>/dev/null || echo unknown)
for image in manager:telegraph-manager client:telegraph relay:telegraph-relay; do
  tags=()
  for name in ${tag:-$version latest}; do
    [[ $image == client:* ]] || keep_image "${image#*:}:$name"
    tags+=(--tag "${image#*:}:$name")
  done
  quietly docker build --file deploy/Dockerfile --target "${image%:*}" "${tags[@]}" \
    --label "org.opencontainers.image.version=$version" --label "org.opencontainers.image.revision=$revision" \
    --label "org.opencontainers.image.licenses=$licences" "$context"
done
name=${tag:-latest}
docker image ls --format '{{.Repository}}:{{.Tag}}  {{.Size}}' |
  grep -E "^telegraph(-manager|-relay)?:$name " | sort

[[ -n $is_quick ]] || deploy/measure-image.sh "telegraph-manager:$name"
