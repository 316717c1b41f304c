#!/usr/bin/env bash
# Builds the fuzzer and runs a batch: fuzz.sh [--inputs N] [--seed S] [TARGET...]
#
# The targets share the N inputs (100,000 unless given) by their speed. A batch continues from the
# corpus that earlier ones have left in the target directory. The last line is "N inputs, F failed",
# where F counts targets: each stops at its first failure.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
inputs=100000
seed=$((RANDOM * 32768 + RANDOM + 1))
wanted=()
while (($#)); do
    case $1 in
    --inputs) inputs=$2 && shift ;;
    --seed) seed=$2 && shift ;;
    -*) echo "usage: $0 [--inputs N] [--seed S] [TARGET...]" >&2 && exit 2 ;;
    *) wanted+=("$1") ;;
    esac
    shift
done
# libFuzzer takes the seed 0 as a request for a random one.
[[ $inputs =~ ^[1-9][0-9]*$ && $seed =~ ^[1-9][0-9]*$ ]] || {
    echo "N and S are numbers above 0" >&2 && exit 2
}

out=$(realpath -m "${CARGO_TARGET_DIR:-$here/../../target}/fuzz")
# With a platform named, build scripts and macros are built apart, and get no counters.
platform=$(rustc -vV | sed -n 's/^host: //p')
RUSTC_WRAPPER=$here/instrument.sh cargo build --locked --quiet \
    --manifest-path "$here/Cargo.toml" --target "$platform" --target-dir "$out"
program=$out/$platform/debug/telegraph-fuzz

declare -A share
all=()
while read -r name weight; do
    share[$name]=$weight
    all+=("$name")
done < <(env -u FUZZ_TARGET "$program" 2>/dev/null)
((${#wanted[@]})) || wanted=("${all[@]}")
shares=0
for name in "${wanted[@]}"; do
    [[ -v share[$name] ]] || { echo "no target $name; there are: ${all[*]}" >&2 && exit 2; }
    shares=$((shares + share[$name]))
done

# A restore syncs its files, which takes no time in memory.
scratch=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d)
trap 'rm -rf "$scratch"' EXIT

last() { sed -n "s/$1/\1/p" "$log" | tail -n 1; }
row() { printf '%-16s %10s %10s %7s %8s  %s\n' "$@"; }

echo "seed $seed"
row target inputs accepted edges seconds result
total=0
failed=0
for name in "${wanted[@]}"; do
    runs=$(((inputs * share[$name] + shares - 1) / shares))
    corpus=("$out/corpus/$name")
    log=$out/logs/$name.log
    mkdir -p "${corpus[0]}" "$out/logs" "$out/failures"
    [[ -d $here/regressions/$name ]] && corpus+=("$here/regressions/$name")
    # libFuzzer first repeats the corpus, and counts that as runs.
    known=$(find "${corpus[@]}" -type f | wc -l)
    runs=$((runs + known))
    began=$SECONDS
    result=ok
    FUZZ_TARGET=$name FUZZ_SEEDS=${corpus[0]} FUZZ_INPUTS=$runs TMPDIR=$scratch "$program" \
        -runs="$runs" -seed="$seed" -max_len=4096 -timeout=20 -rss_limit_mb=1024 -reload=0 \
        -mutate_depth=2 -print_final_stats=1 -artifact_prefix="$out/failures/$name-" \
        "${corpus[@]}" >"$log" 2>&1 || result="FAILED: see $log"
    [[ $result == ok ]] || failed=$((failed + 1))
    ran=$(last '^stat::number_of_executed_units: *\([0-9]*\)')
    ran=$((${ran:-0} > known ? ran - known : 0))
    total=$((total + ran))
    row "$name" "$ran" "$(last '^stat::accepted: \([0-9]*\)')" \
        "$(last '^#.* cov: \([0-9]*\) .*')" $((SECONDS - began)) "$result"
done
echo "$total inputs, $failed failed"
((failed == 0))
