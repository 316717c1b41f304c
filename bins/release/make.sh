#!/usr/bin/env bash
# Makes a release of the last commit in a new directory: the packages of the public crates, an archive
# and a .deb of each program for this machine's architecture, and SHA256SUMS. It publishes nothing.
#
#   bins/release/make.sh DIRECTORY                   compiles the programs with the profile `dist`
#   bins/release/make.sh DIRECTORY --programs BUILT  takes them from the directory BUILT
#
# It needs cargo-deb and Debian's dpkg-dev. MAINTAINER='Name <address>' replaces the last committer as
# the maintainer of the .deb files.
set -euo pipefail
if [[ ${1:--} == -* ]] || [[ $# != 1 && ($# != 3 || $2 != --programs) ]]; then
  sed -n '2,/^[^#]/s/^# \?//p' "$0" >&2
  exit 2
fi
out=$(realpath -m "$1") built=${3:+$(realpath -m "$3")}
cd "$(dirname "$0")/../.."
source bins/release/programs.sh
umask 022

# Lays a program out in a directory, as it would lie below /usr/local.
lay_out() {
  local name=$1 tree=$2 pages=$2/share/man/man1 file place
  # Without the language and the settings of whoever makes the release.
  local program=(env --ignore-environment "HOME=$scratch" "$tree/bin/$name")
  install -D "$built/$name" "$tree/bin/$name"
  strip --strip-debug "$tree/bin/$name"
  mkdir -p "$pages" "$tree"/share/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
  case $("${program[@]}" man --help | grep '^Usage') in
    *'<DIR>'*) "${program[@]}" man "$pages" >/dev/null ;;
    *) "${program[@]}" man >"$pages/$name.1" ;;
  esac
  gzip --best --no-name "$pages"/*
  "${program[@]}" completions bash >"$tree/share/bash-completion/completions/$name"
  "${program[@]}" completions zsh >"$tree/share/zsh/site-functions/_$name"
  "${program[@]}" completions fish >"$tree/share/fish/vendor_completions.d/$name.fish"
  install -D -m 644 -t "$tree/share/doc/$name" LICENSE-{APACHE,MIT} {README,CHANGELOG}.md
  [[ $name != telegraph-manager ]] || install deploy/setup.sh "$tree/bin/telegraph-setup"
  bins/release/notices.sh "$name" | gzip --best --no-name >"$tree/share/doc/$name/THIRD-PARTY.gz"
  while read -r file place; do
    [[ ! -f deploy/systemd/$file ]] || install -D -m 644 "deploy/systemd/$file" "$tree/$place"
  done <<FILES
$name.service lib/systemd/system/$name.service
$name.sysusers lib/sysusers.d/$name.conf
${name#telegraph-}.toml share/$name/${name#telegraph-}.toml
FILES
  if [[ -f deploy/desktop/$name.desktop ]]; then
    install -D -m 644 -t "$tree/share/applications" "deploy/desktop/$name.desktop"
    install -D -m 644 peer-messaging/web/assets/icon.svg "$tree/share/icons/hicolor/scalable/apps/$name.svg"
    # Unlike lib, this is also searched below ~/.local.
    install -D -m 644 -t "$tree/share/systemd/user" "deploy/desktop/$name.service"
    install -m 644 -t "$tree/share/doc/$name" docs/messenger/staying-online.md
  fi
}

# Turns that directory into a .deb. The manifest is written here so that both have the same files.
make_deb() {
  local name=$1 tree=$2 crate=${programs[$1]} unit=$2/lib/systemd/system/$1.service
  local depends=\$auto service='' recommends='' assets
  mv "$tree"/share/zsh/{site-functions,vendor-completions}
  [[ ! -d $tree/lib/sysusers.d ]] || depends+=', systemd | systemd-standalone-sysusers'
  if [[ -d $tree/share/applications ]]; then
    mkdir "$tree/lib"
    mv "$tree"/{share,lib}/systemd
    recommends='recommends = "xdg-utils"'
  fi
  [[ $name != telegraph-manager ]] || recommends='recommends = "ca-certificates"'
  if [[ -f $unit ]]; then
    mkdir "$tree/debian"
    sed 's|/usr/local/bin/|/usr/bin/|' "$unit" >"$tree/debian/$name.service"
    rm "$unit"
    # A service needs settings before it starts, and managers must restart one at a time.
    service='maintainer-scripts = "debian"
systemd-units = { enable = false, start = false, restart-after-upgrade = false, stop-on-upgrade = false }'
  fi
  assets=$(find "$tree" -type f ! -path "$tree/debian/*" -printf '["%P", "usr/%P", "%m"],\n' | LC_ALL=C sort)
  cat >"$tree/Cargo.toml" <<TOML
[workspace]
[lib]
path = "none.rs"
[package]
name = "$name"
version = "$version"
edition = "2024"
description = "$(field "$crate" description)"
license = "$(field "$crate" license)"
[package.metadata.deb]
copyright = "$(sed -n 's/^Copyright (c) //p' LICENSE-MIT)"
extended-description = "Part of Telegraph, a peer-to-peer messenger with a replicated directory of accounts."
section = "net"
depends = "$depends"
assets = [$assets]
$recommends
$service
TOML
  CARGO_TARGET_DIR=$scratch/target cargo deb --manifest-path "$tree/Cargo.toml" --no-build --no-strip \
    --maintainer "${MAINTAINER:-$(git log -1 --format='%cn <%ce>')}" --deb-revision "$revision" \
    --output "$scratch/release/" --compress-type gz --compress-system "${compression[@]}" >/dev/null
}

[[ ! -e $out ]] || fail "$out exists: name a new directory"
cargo deb --version >/dev/null 2>&1 || fail "cargo-deb is missing: run 'cargo install --locked cargo-deb'"
command -v dpkg-shlibdeps >/dev/null || fail "dpkg-shlibdeps is missing: install Debian's dpkg-dev"
mkdir -p "$(dirname "$out")"
# Unoptimised programs are large, and only tested.
compression=(--fast)
if [[ -z $built ]]; then
  git diff --quiet HEAD || fail "the programs would differ from the packages: commit your changes"
  getconf GNU_LIBC_VERSION | awk -F '[ .]' '{ exit $3 > 36 }' ||
    fail "programs that are linked here would not run on Debian 12: build with glibc 2.36 or older"
  built=$(env -u RUSTC_WORKSPACE_WRAPPER deploy/compile.sh) compression=()
fi
for name in "${!programs[@]}"; do
  [[ -x $built/$name ]] || fail "$built lacks $name: build $(field "${programs[$name]}" name)"
  [[ $(ldd "$built/$name") == *libc.so* ]] || fail "$name is linked statically, and would crash at name lookups"
done

SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH
version=$(field . version)
# Builds of different commits may share a version. The time lets dpkg tell which is the newer.
revision=$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).$(git rev-parse --short=7 HEAD)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
raft-core/export.sh "$scratch/release"
for name in "${!programs[@]}"; do
  folder=$name-$version-$revision-$(uname -m)-linux
  lay_out "$name" "$scratch/$folder"
  tar -c --sort name --owner root:0 --group root:0 --mtime "@$SOURCE_DATE_EPOCH" -C "$scratch" "$folder" |
    gzip --no-name "${compression[@]}" >"$scratch/release/$folder.tar.gz"
  make_deb "$name" "$scratch/$folder"
done
(cd "$scratch/release" && sha256sum -- *.crate *.deb *.tar.gz >SHA256SUMS)
mv "$scratch/release" "$out"
ls "$out"
