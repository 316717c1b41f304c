# shellcheck shell=bash
# Chooses, runs and times the stages that `.ci/run` lists. Stage `a-b` is the function `stage_a_b`.

stages=() summary=() still_due=() unable=() unreached=()
declare -A kinds costs subjects
budget=${GATE_BUDGET:-1400}

always() { stages+=("$1") kinds[$1]=always; }
changed() { stages+=("$1") kinds[$1]=changed costs[$1]=$2 subjects[$1]=${*:3}; }
# A stage that runs whenever it is due, whatever is left of the budget.
vital() { changed "$1" 0 "${@:2}"; }
full() { stages+=("$1") kinds[$1]=full; }

# Ends a stage that cannot run on this machine.
missing() {
  echo "$*" >"$scratch/missing"
  exit 1
}

# Prints the files of the work tree that match, but for those that git ignores.
files() {
  git -c core.quotePath=false ls-files --cached --others --exclude-standard -- "$@" | LC_ALL=C sort -u |
    while IFS= read -r file; do [[ ! -f $file ]] || echo "$file"; done
}

# Prints a stage's line for `.ci/passed`: a hash of its commands and of its files in the work tree,
# but for documents. It needs no history, so it holds in a shallow clone and after a rebase.
fingerprint() {
  local paths files
  read -ra paths <<<"${subjects[$1]}"
  # Git's own exclusions, such as `:!*.md`, exclude everything beside a single nested folder.
  files=$(files "${paths[@]}" | grep -vE '\.(md|csv)$') || return
  printf '%s ' "$1"
  { declare -f "stage_${1//-/_}"; echo "$files"; git hash-object --stdin-paths <<<"$files"; } |
    git hash-object --stdin
}

is_due() {
  local line
  ! { line=$(fingerprint "$1") && grep -qsxF "$line" .ci/passed; }
}

# Prints why the usual run leaves a stage out, or nothing.
reason_to_leave_out() {
  if [[ ${kinds[$1]} == full ]]; then
    echo "only with --full"
  elif [[ ${kinds[$1]} == always ]] || grep -qsx "$1 failed" .ci/passed; then
    return
  elif ! is_due "$1"; then
    echo "unchanged since it passed"
  elif [[ -n $budget ]] && ((costs[$1] > 0 && SECONDS + costs[$1] > budget)); then
    echo "DUE, but beyond the time budget; run .ci/run $1"
  fi
}

report() {
  summary+=("$(printf '%-15s %s' "$1" "$2")")
  echo "== ${summary[-1]}"
}

run_stage() {
  local begun=$SECONDS line='' status
  # Taken first: a file that is edited meanwhile has not been tested.
  [[ ${kinds[$1]} != changed ]] || line=$(fingerprint "$1") || line=''
  echo "== $1"
  rm -f "$scratch/missing"
  # No `if` or `||` here: within these, a failed command would not end the stage.
  set +e
  (set -e; "stage_${1//-/_}") 2>&1 | tee "$scratch/stage"
  status=$?
  set -e
  if grep -a '^test result:' "$scratch/stage" >>"$scratch/output" &&
    ! grep -aqE '^test result:.* [1-9][0-9]* (passed|failed)' "$scratch/stage"; then
    echo "the filter matches no test"
    status=1
  fi
  if ((status == 0)); then
    report "$1" "passed in $((SECONDS - begun)) s"
    [[ -z $line ]] || record "$1" "$line"
  elif [[ -f $scratch/missing ]]; then
    report "$1" "CANNOT RUN: it needs $(<"$scratch/missing")"
    unable+=("$1")
    [[ ${CI:-} != true ]] || exit 1
  else
    report "$1" "FAILED after $((SECONDS - begun)) s; repeat it with .ci/run $1, or resume with .ci/run --full --from $1"
    [[ -z $line ]] || record "$1" "$1 failed"
    exit 1
  fi
}

record() {
  { grep -sv "^$1 " .ci/passed || true; echo "$2"; } | LC_ALL=C sort >"$scratch/passed"
  cp "$scratch/passed" .ci/passed
}

conclude() {
  printf '%s\n' '' "${summary[@]}" "in all $SECONDS s"
  ((${#unreached[@]} == 0)) || echo "NOT CHECKED, because the run ended before them: ${unreached[*]}"
  ((${#unable[@]} == 0)) || echo "NOT CHECKED, because this machine cannot run them: ${unable[*]}"
  ((${#still_due[@]} == 0)) || echo "NOT CHECKED, although due: ${still_due[*]}; run .ci/run --due"
  awk '/^test result:/ { passed += $4; failed += $6; ran = 1 }
    END { if (ran) print passed " passed, " failed " failed" }' "$scratch/output"
  rm -rf "$scratch"
}

usage() {
  sed -n '2,/^[^#]/s/^# \{0,1\}//p' .ci/run
  printf '\nStages: %s\n' "${stages[*]}"
}

check_names() {
  local name
  for name; do
    [[ -n $name && -n ${kinds[$name]:-} ]] || { echo "no such stage: $name"; usage; exit 2; } >&2
  done
}

gate() {
  local chosen=("${stages[@]}") name reason
  if [[ $* == --due ]]; then budget=''; shift; fi
  [[ ${GATE_BUDGET:-0} =~ ^(0|[1-9][0-9]*)$ ]] || { echo "GATE_BUDGET is a number of seconds" >&2; exit 2; }
  case "$#:$*" in
    0: | 1:--full) ;;
    1:--help | 1:-h) usage; return ;;
    1:--list)
      for name in "${stages[@]}"; do
        reason=$(reason_to_leave_out "$name")
        printf '%-15s %s\n' "$name" "${reason:-due}"
      done
      return ;;
    '3:--full --from '*)
      check_names "$3"
      while [[ ${chosen[0]} != "$3" ]]; do chosen=("${chosen[@]:1}"); done ;;
    *) check_names "$@"; chosen=("$@") ;;
  esac
  scratch=$(mktemp -d)
  touch "$scratch/output"
  trap conclude EXIT
  unreached=("${chosen[@]}")
  for name in "${chosen[@]}"; do
    unreached=("${unreached[@]:1}")
    reason=''
    (($#)) || reason=$(reason_to_leave_out "$name")
    [[ $reason != DUE* ]] || still_due+=("$name")
    if [[ -n $reason ]]; then report "$name" "left out: $reason"; else run_stage "$name"; fi
  done
}
