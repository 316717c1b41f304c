# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # The variables are shared with common.sh and the drills.
# A real S3 server for the drills. It needs minio, age-keygen, openssl and curl.

bucket=s3://backups/telegraph bucket_key=only-for-this-drill

# Starts MinIO at an address of this machine, and writes `s3.env` and the age key `identity` into a new
# folder. With `https`, it has a private CA: `start_minio FOLDER SCHEME IP`. It sets `recipient`.
start_minio() {
  local endpoint=$2://$3:19100
  type minio age-keygen openssl curl >/dev/null
  mkdir -p "$1/data/backups" "$1/certs"
  age-keygen --output "$1/identity"
  recipient=$(age-keygen -y "$1/identity")
  printf '%s\n' "AWS_ENDPOINT_URL=$endpoint" AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=tester \
    "AWS_SECRET_ACCESS_KEY=$bucket_key" >"$1/s3.env"
  if [[ $2 == https ]]; then
    local issue=(quietly openssl req -x509 -nodes -newkey rsa:2048)
    "${issue[@]}" -subj /CN=authority -keyout "$1/ca.key" -out "$1/ca.pem"
    "${issue[@]}" -subj /CN=minio -keyout "$1/certs/private.key" -out "$1/certs/public.crt" -CA "$1/ca.pem" \
      -CAkey "$1/ca.key" -addext "subjectAltName=IP:$3" -addext basicConstraints=CA:FALSE
    echo "AWS_CA_BUNDLE=$1/ca.pem" >>"$1/s3.env"
  fi
  MINIO_UPDATE=off MINIO_BROWSER=off MINIO_ROOT_USER=tester MINIO_ROOT_PASSWORD=$bucket_key \
    minio server "$1/data" --address "${endpoint#*//}" --certs-dir "$1/certs" >"$1/log" 2>&1 &
  minio=$!
  wait_until MinIO curl --fail --noproxy '*' --cacert "$1/ca.pem" "$endpoint/minio/health/cluster"
}

stop_minio() { [[ -z ${minio:-} ]] || { kill "$minio"; wait "$minio"; } || true; }
