#!/usr/bin/env bash
# Brings up managers in Docker Swarm, and two people who talk to each other.
#
#   deploy/up.sh [--stack FILE] [--managers NUMBER] [--no-people] [--registration open|invite|closed]
#                [--publish PORT] [--address HOST[:PORT],...|off] [--relay HOST[:PORT],...|off] [--force]
#                [--backup-url s3://BUCKET/PREFIX|off] [--s3 FILE] [--backup-recipients AGE_KEY,...|none|off]
#                [--backup-log-every TIME|off]
#
# Creates what is missing: a Swarm, the images, a certificate authority. If there are several hosts,
# first join them, give them zones (docs/server/swarm.md), and choose a stack file for them.
# `deploy/down.sh` removes everything again.
#
# --managers      is the number of voters, five at first.
# --registration  says who can create an account. By default, that takes an invitation once a port is published.
# --publish       opens that TCP port of every host to people outside.
# --relay         runs a relay for people behind routers on this host, which they know as HOST (port
#                 7443). With the names of several hosts, every host runs one.
# --address       is where people reach the published port, for their links; by default at the relays.
# --backup-url    uploads the scheduled backups, with the AWS variables in the file of --s3.
# --backup-recipients  encrypts all backups to these public keys (docs/server/backups.md). An empty
#                 bucket needs such keys, or `none` for plain backups.
# --backup-log-every   archives the log between the backups, so that any moment can be restored.
# --force         changes all zones at once and without checks, although that may cost the quorum. It
#                 also starts the abandoned data of a host that has returned.
#
# Later calls, on any manager of the Swarm, keep all but --no-people and --force.
# shellcheck disable=SC2031 # What `deploy` changes stays in its own shell.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
set -euo pipefail
# shellcheck source=deploy/common.sh
source "$(dirname "$0")/common.sh"

stack_file='' is_forced='' has_people=yes port='' addresses='' wanted_managers='' s3_file='' is_new='' will_publish=''
while (($#)); do
  case $1 in
    --stack) stack_file=$2; shift ;;
    --no-people) has_people='' ;;
    --force) is_forced=yes ;;
    --registration) export TELEGRAPH_REGISTRATION=${2:?--registration needs open, invite or closed}; shift ;;
    --backup-url) export TELEGRAPH_BACKUP_URL=${2:?--backup-url needs s3://BUCKET/PREFIX or off}; shift ;;
    --backup-recipients) export TELEGRAPH_BACKUP_RECIPIENTS=${2:?--backup-recipients needs age keys, none or off}; shift ;;
    --backup-log-every) export TELEGRAPH_BACKUP_LOG_EVERY=${2:?--backup-log-every needs a time such as 10s, or off}; shift ;;
    --s3) s3_file=${2:?--s3 needs a file}; shift ;;
    --managers)
      [[ ${2:-} =~ ^([1-9]|1[0-5])$ ]] || { echo "--managers needs a number from 1 to 15, such as 3" >&2; exit 2; }
      wanted_managers=$2
      shift
      ;;
    --address) addresses=${2:?--address needs the name by which people reach this host}; shift ;;
    --publish)
      port=${2:-}
      if [[ ! $port =~ ^[1-9][0-9]{0,4}$ ]] || ((port > 65535)); then
        echo "--publish needs a port, such as 8000" >&2
        exit 2
      fi
      export TELEGRAPH_PUBLIC_PORT=$port
      will_publish=yes
      shift
      ;;
    --relay)
      TELEGRAPH_RELAY_ADDRESS=$(address_list "${2:-}" --relay) || exit 2
      export TELEGRAPH_RELAY_ADDRESS
      (($(tr , '\n' <<<"$TELEGRAPH_RELAY_ADDRESS" | sed 's/.*://' | sort -u | wc -l) == 1)) ||
        refuse "--relay needs the same port for all hosts" || exit 2
      shift
      ;;
    *) sed -n '/^# shellcheck/q; 2,$s/^# \?//p' "$0" >&2; exit 2 ;;
  esac
  shift
done

check_tools
[[ -z ${TELEGRAPH_MANAGER_IMAGE:-} ]] ||
  echo "warning: TELEGRAPH_MANAGER_IMAGE is ignored. Name a version with TELEGRAPH_TAG, or see \"Without the scripts\" in docs/server/swarm.md" >&2
former_port=$(settings | sed -n 's/^TELEGRAPH_PUBLIC_PORT=//p') || check_swarm
recall_settings
for name in TELEGRAPH_BACKUP_{URL,RECIPIENTS,LOG_EVERY}; do [[ ${!name:-} != off ]] || export "$name="; done
[[ ${TELEGRAPH_REGISTRATION:-open} =~ ^(open|invite|closed)$ ]] ||
  refuse "--registration needs open, invite or closed" || exit 2
: "${stack_file:=$(last_stack_file)}"
[[ -f $stack_file ]] || refuse "the stack file $stack_file is missing: name it with --stack" || exit 2
# Another host may have its clone in another place.
TELEGRAPH_STACK_FILE=$(realpath --relative-base "$deploy" "$stack_file")
export TELEGRAPH_STACK_FILE
if [[ -n $port && -z $addresses && ! -v TELEGRAPH_CLIENT_ADDRESSES && -n ${TELEGRAPH_RELAY_ADDRESS:-} ]]; then
  addresses=$(sed -E 's/:[0-9]+(,|$)/\1/g' <<<"$TELEGRAPH_RELAY_ADDRESS")
fi
if [[ -n $addresses ]]; then
  TELEGRAPH_CLIENT_ADDRESSES=$(address_list "$addresses" --address "${TELEGRAPH_PUBLIC_PORT:-8000}") || exit 2
  export TELEGRAPH_CLIENT_ADDRESSES
elif [[ -n $port && -n $former_port && -n ${TELEGRAPH_CLIENT_ADDRESSES:-} ]]; then
  TELEGRAPH_CLIENT_ADDRESSES=$(sed -E "s/:$former_port(,|$)/:$port\1/g" <<<"$TELEGRAPH_CLIENT_ADDRESSES")
fi

prepare
if [[ -n $s3_file ]]; then
  TELEGRAPH_S3=$(import_s3 "$s3_file") || exit 2
  export TELEGRAPH_S3
fi
if [[ -n $wanted_managers ]]; then
  check_growth "$stack_file" "$wanted_managers" || exit 2
  voters=$(members_where votes | wc -l)
  if ((voters > wanted_managers)); then
    echo "the cluster has $voters voters, and could lose its quorum: shrink it first (docs/server/swarm.md)" >&2
    exit 2
  fi
  export TELEGRAPH_VOTERS=$wanted_managers
fi
check_rollout "$stack_file" "$(current_image)"
check_relays
is_checked=yes
if (($(active_hosts | wc -l) > 2 && $(docker node ls --quiet --filter role=manager | wc -l) < 3)); then
  echo "warning: the loss of one host can stop the Swarm. Make three hosts its managers: docker node promote HOST" >&2
elif [[ $(docker node ls --quiet | wc -l) == 2 && -n $(docker node ls --quiet --filter role=worker) ]]; then
  echo "warning: the other host cannot take over from this one, unless it manages the Swarm too: docker node promote HOST" >&2
fi
has_stack || { is_new=yes; rm -f "$TELEGRAPH_CERTS/clients-ca.pem"; }
remember rollout "${TELEGRAPH_TAG:+TELEGRAPH_TAG=$TELEGRAPH_TAG }deploy/up.sh --no-people"
deploy_relay
step "the managers"
deploy "$stack_file"
wait_until "all managers to run this version" is_settled
forget rollout
check_no_rival
if [[ -n $is_new ]]; then
  wait_until "a cluster" has_formed_or_waits
  ! waits_for_restore ||
    refuse "the managers have backups but no data, and wait for a restore: run deploy/data.sh list, and then restore"
fi
wait_until "a leader, and all voters to answer" has_voters "${wanted_managers:-*}"
wait_for_catch_up
# Docker may have published the names of a rival only now. No roster must vouch for it.
check_no_rival
offer_roster
[[ -z $port ]] || publish
summarise
if has_service manager-c && members_where votes |
  awk '{ zone[substr($1, 1, 9)]++ } END { for (it in zone) if (2 * zone[it] > NR) exit; exit 1 }'; then
  echo "warning: one zone has a majority of the votes, so its loss stops the service. See \"Replace a host\" in docs/server/swarm.md" >&2
fi
registration=$(given_registration)
[[ $registration != closed ]] || exit 0
if [[ -n $port && -n ${TELEGRAPH_CLIENT_ADDRESSES:-} ]] && link=$(manager account invite --link); then
  step "for the first person outside; \`deploy/manager.sh account invite --link\` makes another"
  echo "telegraph web $link"
elif [[ -n $port ]]; then
  echo "Invitation links name internal addresses until you give --address HOST." >&2
  step "for people outside, with the name of any host"
  [[ $registration != invite ]] || code=" --invitation $(manager account invite)"
  echo "telegraph --manager HOST:$port --ca-fingerprint $(manager certs fingerprint /run/secrets/ca.pem) register NAME${code:-}"
fi
[[ -n $has_people ]] || exit 0

step "two people"
docker container inspect "$stack-"{alice,bob} >/dev/null 2>&1 || docker image inspect "$client_image" >/dev/null ||
  refuse "the managers run, but the two people need the image $client_image: load it, or give --no-people"
bring_online alice
bring_online bob
telegraph alice send bob "Hello Bob, nobody else can read this." >/dev/null
telegraph bob accept alice
telegraph bob read alice
telegraph bob send alice "Hello Alice!" >/dev/null
telegraph alice read bob

cat <<END

Talk:       docker exec -it $stack-alice /telegraph send bob 'How are you?'
Look:       deploy/manager.sh status
Take down:  deploy/down.sh
END
