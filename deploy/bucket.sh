# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Part of common.sh: backups in S3 (docs/server/backups.md). The setting TELEGRAPH_S3 holds the voters'
# AWS variables, separated by spaces. In place of a key, it has the path of a secret.

# Makes secrets of the keys in a file of AWS variables, and prints the value for TELEGRAPH_S3.
import_s3() {
  local name value secret lines wrong all=()
  [[ -r $1 ]] || refuse "--s3: cannot read $1" || return
  lines=$(sed -E $'1s/^\xef\xbb\xbf//; s/^[[:space:]]+|[[:space:]]+$//g' "$1") || return
  wrong=$(sed -nE "/^(#.*|AWS_[A-Z_0-9]+=[^[:space:]\"'\\]+)?$/!{=;q;}" <<<"$lines")
  [[ -z $wrong ]] ||
    refuse "--s3 needs a file with lines such as AWS_REGION=eu-west-1, without quotes or spaces: see line $wrong" || return
  while IFS='=' read -r name value; do
    case $name in
      AWS_ACCESS_KEY_ID | AWS_SECRET_ACCESS_KEY | AWS_SESSION_TOKEN) name+=_FILE ;;
      AWS_CA_BUNDLE | *_FILE) value=$(cat "$value") || return ;;
      *) all+=("$name=$value"); continue ;;
    esac
    secret=$stack-s3-$(sha256sum <<<"$name=$value" | cut -c 1-12)
    docker secret inspect "$secret" >/dev/null 2>&1 ||
      printf %s "$value" | quietly docker secret create --label "${of_stack#label=}" "$secret" - || return
    all+=("$name=/run/secrets/$secret")
  done < <(grep ^AWS_ <<<"$lines")
  echo "${all[*]}"
}

s3_secrets() { tr ' ' '\n' <<<"${TELEGRAPH_S3:-}" | sed -n 's|.*=/run/secrets/||p'; }

# Fails unless the managers of an image can make their backups as the settings say.
check_backups() {
  [[ -n ${TELEGRAPH_BACKUP_URL:-}${TELEGRAPH_BACKUP_RECIPIENTS:-}${TELEGRAPH_BACKUP_LOG_EVERY:-} ]] || return 0
  quietly docker run --rm --network none --user "$(id -u)" --volume "$TELEGRAPH_CERTS:/certs:ro" --workdir /certs "$1" \
    config print --bootstrap-expect 1 --name check --ca ca.pem --cert manager.pem --key manager.key \
    ${TELEGRAPH_BACKUP_LOG_EVERY:+--backup-dir=/backups "--backup-log-every=$TELEGRAPH_BACKUP_LOG_EVERY"} \
    "--backup-url=${TELEGRAPH_BACKUP_URL:-}" "--backup-recipients=${TELEGRAPH_BACKUP_RECIPIENTS:-}" ||
    refuse "nothing was changed. Correct --backup-url, --backup-recipients and --backup-log-every" || return
  [[ -z ${TELEGRAPH_BACKUP_URL:-} ]] || s3_secrets | xargs --no-run-if-empty docker secret inspect >/dev/null ||
    refuse "the Swarm no longer has the bucket's keys: give --s3 FILE again"
}

# Prints an addition to a stack file, with which its voters upload. The published standbys get no keys.
naming_bucket() {
  local variables="TELEGRAPH_BACKUP_URL=$TELEGRAPH_BACKUP_URL${TELEGRAPH_S3:+ $TELEGRAPH_S3}"
  only=manager for_each_service "$1" "environment: ['${variables// /"', '"}']" \
    "secrets: [$(s3_secrets | sed 's/.*/{source: &, target: &, uid: "65532", mode: 0400}/' | paste -sd ,)]"
  echo "secrets: {$(s3_secrets | sed 's/$/: {external: true}/' | paste -sd ,)}"
}
