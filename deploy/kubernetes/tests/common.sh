# shellcheck shell=bash
# Waits, certificates and a MinIO for both drills. All files go into the current directory.

fail() {
  echo "FAILED: $*" >&2
  exit 1
}

# Repeats a command until it succeeds. Five minutes cover several periods of backups on a busy machine.
eventually() {
  local end=$((SECONDS + 300)) said
  until said=$("$@" 2>&1); do
    ((SECONDS < end)) || fail "waited in vain for $*: $said"
    sleep 1
  done
}

# Checks that the output of a command matches a pattern, whatever its exit code.
says() {
  local said
  said=$("${@:2}" 2>&1) || true
  grep -qE -- "$1" <<<"$said" || { echo "expected '$1' from ${*:2}, but got: $said" >&2; return 1; }
}

# Checks that a command fails, with a message that matches a pattern.
refuses() {
  local said
  if said=$("${@:2}" 2>&1); then fail "${*:2} has succeeded: $said"; fi
  says "$1" echo "$said"
}

# Writes NAME.crt and NAME.key. Takes NAME, its issuer or '', and its extensions.
certify() {
  local extension options=()
  [[ -z $2 ]] || options=(-CA "$2.crt" -CAkey "$2.key")
  for extension in "${@:3}"; do options+=(-addext "$extension"); done
  openssl req -config /dev/null -x509 -newkey rsa:2048 -nodes -days 90 -subj "/CN=$1" -keyout "$1.key" -out "$1.crt" \
    "${options[@]}" 2>>openssl.log
}

authority() { certify "$1" "${2:-}" basicConstraints=critical,CA:true keyUsage=keyCertSign; }

# Starts MinIO with HTTPS at an IP address, and creates the bucket `backups`.
create_store() {
  export AWS_ENDPOINT_URL=https://$1:9100 AWS_CA_BUNDLE=$PWD/store-ca.crt AWS_REGION=us-east-1 \
    AWS_ACCESS_KEY_ID=tester AWS_SECRET_ACCESS_KEY=only-for-this-test AWS_EC2_METADATA_DISABLED=true
  authority store-ca
  certify store store-ca "subjectAltName=IP:$1"
  install -D store.crt store-certs/public.crt
  install -D store.key store-certs/private.key
  start_store
  eventually s3 backups --request PUT
}

start_store() {
  MINIO_UPDATE=off MINIO_BROWSER=off MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY \
    launch minio minio server store --certs-dir store-certs --address "${AWS_ENDPOINT_URL#*//}"
  eventually s3 ''
}

# Calls the store without our own code. Takes a path, and options of curl.
s3() {
  curl --silent --show-error --fail --max-time 60 --cacert "$AWS_CA_BUNDLE" --aws-sigv4 "aws:amz:$AWS_REGION:s3" \
    --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" --header x-amz-content-sha256:UNSIGNED-PAYLOAD \
    "$AWS_ENDPOINT_URL/${1#s3://}" "${@:2}"
}

# Prints the URL of the newest backup, if that reaches an index. Takes the program, the prefix and the index.
backup_with() {
  "$1" backups "$2" --json | jq --slurp --exit-status --raw-output "last | if .last.index >= $3 then .file else false end"
}

# Runs a command in the background, with NAME.log and NAME.pid. Takes NAME first.
launch() {
  "${@:2}" &>>"$1.log" </dev/null &
  echo $! >"$1.pid"
  disown
}

crash() {
  local name
  for name; do
    kill -KILL "$(<"$name.pid")"
    eventually test ! -e "/proc/$(<"$name.pid")"
  done
}
