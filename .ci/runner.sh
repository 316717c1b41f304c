# shellcheck shell=bash
# Chooses, runs and times the stages that `.ci/run` lists. Stage `a-b` is the function `stage_a_b`.

stages=() summary=() unable=() unreached=()
declare -A lists
# The option that has chosen the list: --release, --full, or none for the basic one.
list_option=''

basic() { stages+=("$1") lists[$1]=basic; }
release() { stages+=("$1") lists[$1]=release; }
full() { stages+=("$1") lists[$1]=full; }

is_listed() { [[ ${lists[$1]} == basic || $list_option == --full || $list_option == "--${lists[$1]}" ]]; }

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

report() {
  summary+=("$(printf '%-16s %s' "$1" "$2")")
  echo "== ${summary[-1]}"
}

run_stage() {
  local begun=$SECONDS command=".ci/run${list_option:+ $list_option}" advice status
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
  elif [[ -f $scratch/missing ]]; then
    report "$1" "CANNOT RUN: it needs $(<"$scratch/missing")"
    unable+=("$1")
    [[ ${CI:-} != true ]] || exit 1
  else
    advice="repeat it with $command $1"
    ! is_listed "$1" || advice+=", or resume with $command --from $1"
    report "$1" "FAILED after $((SECONDS - begun)) s; $advice"
    exit 1
  fi
}

conclude() {
  printf '%s\n' '' "${summary[@]}" "in all $SECONDS s"
  ((${#unreached[@]} == 0)) || echo "NOT CHECKED, because the run ended before them: ${unreached[*]}"
  ((${#unable[@]} == 0)) || echo "NOT CHECKED, because this machine cannot run them: ${unable[*]}"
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
    [[ -n $name && -n ${lists[$name]:-} ]] || { echo "no such stage: $name"; usage; exit 2; } >&2
  done
}

gate() {
  local chosen=() name
  case ${1:-} in
    --release | --full) list_option=$1; shift ;;
  esac
  for name in "${stages[@]}"; do
    ! is_listed "$name" || chosen+=("$name")
  done

  case "$#:${1:-}" in
    0:) ;;
    1:--help | 1:-h) usage; return ;;
    1:--list)
      for name in "${stages[@]}"; do printf '%-16s %s\n' "$name" "${lists[$name]}"; done
      return ;;
    2:--from)
      check_names "$2"
      is_listed "$2" || { echo "$2 is not in this list; use .ci/run --${lists[$2]} --from $2" >&2; exit 2; }
      while [[ ${chosen[0]} != "$2" ]]; do chosen=("${chosen[@]:1}"); done ;;
    *) check_names "$@"; chosen=("$@") ;;
  esac

  scratch=$(mktemp -d)
  touch "$scratch/output"
  trap conclude EXIT
  unreached=("${chosen[@]}")
  for name in "${chosen[@]}"; do
    unreached=("${unreached[@]:1}")
    run_stage "$name"
  done
}
