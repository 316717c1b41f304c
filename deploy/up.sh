#!/usr/bin/env bash
# Brings up managers in Docker Swarm, and two people who talk to each other.
#
#   deploy/up.sh [--stack FILE] [--managers NUMBER] [--no-people]
#                [--publish PORT] [--address HOST[:PORT],...|off] [--relay HOST[:PORT]|off]
#
# Creates what is missing: a Swarm, the images, a certificate authority. If there are several hosts,
# first join them, give them zones (docs/operating/deploy.md), and choose a stack file for them. `deploy/down.sh`
# removes everything again. --publish opens that TCP port of every host to people outside.
# --relay runs a relay for people behind routers on this host, which they know as HOST (port 7443).
# --address is where people reach the published port, for their links; by default at the relay's HOST.
# --managers is the number of voters, five at first. Later calls keep all but --stack and --no-people.
set -euo pipefail
source "$(dirname "$0")/common.sh"

stack_file=$deploy/stack-single.yml has_people=yes port='' addresses='' wanted_managers=''
while (($#)); do
  case $1 in
    --stack) stack_file=$2; shift ;;
    --no-people) has_people='' ;;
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
      shift
      ;;
    --relay)
      if [[ ${2:-} == off ]]; then
        export TELEGRAPH_RELAY_ADDRESS=''
      else
        TELEGRAPH_RELAY_ADDRESS=$(relay_address "${2:-}") || exit 2
        export TELEGRAPH_RELAY_ADDRESS
      fi
      shift
      ;;
    *) sed -n '2,12s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
  esac
  shift
done

former_port=$(cat "$created/settings/TELEGRAPH_PUBLIC_PORT" 2>/dev/null) || true
recall_settings
if [[ -n $port && -z $addresses && ! -v TELEGRAPH_CLIENT_ADDRESSES && -n ${TELEGRAPH_RELAY_ADDRESS:-} ]]; then
  addresses=${TELEGRAPH_RELAY_ADDRESS%:*}
fi
if [[ -n $addresses ]]; then
  export TELEGRAPH_CLIENT_ADDRESSES=''
  IFS=, read -ra listed <<<"$addresses"
  ((${#listed[@]} <= 8)) || { echo "--address takes at most eight addresses" >&2; exit 2; }
  [[ $addresses != off ]] || listed=()
  for address in "${listed[@]}"; do
    address=$(relay_address "$address" --address "${TELEGRAPH_PUBLIC_PORT:-8000}") || exit 2
    TELEGRAPH_CLIENT_ADDRESSES+=${TELEGRAPH_CLIENT_ADDRESSES:+,}$address
  done
elif [[ -n $port && -n $former_port && -n ${TELEGRAPH_CLIENT_ADDRESSES:-} ]]; then
  TELEGRAPH_CLIENT_ADDRESSES=$(sed -E "s/:$former_port(,|$)/:$port\1/g" <<<"$TELEGRAPH_CLIENT_ADDRESSES")
fi

prepare
if [[ -n $wanted_managers ]]; then
  check_growth "$stack_file" "$wanted_managers" || exit 2
  voters=$(manager status 2>/dev/null | awk '$1 == "voters" { print $2 + 0 }') || true
  if ((${voters:-0} > wanted_managers)); then
    echo "the cluster has $voters voters, and could lose its quorum: shrink it first (docs/operating/deploy.md)" >&2
    exit 2
  fi
  export TELEGRAPH_VOTERS=$wanted_managers
fi
# Older managers give any standby the vote of a lost zone, unless they wait very long.
if [[ -n $port && $(docker run --rm --network none "$(current_image)" serve --help) != *--never-votes* ]]; then
  export TELEGRAPH_DEAD_AFTER=${TELEGRAPH_DEAD_AFTER:-365d}
fi
deploy_relay
signing=--unattended
if is_empty service "$of_stack"; then
  rm -f "$TELEGRAPH_CERTS/clients-ca.pem"
  # Managers that are created just now are believed about those on other hosts.
  if [[ ! -e $TELEGRAPH_CERTS/ca.key.roster ]] && is_empty volume "$of_stack"; then signing=''; fi
fi
step "the managers"
deploy "$stack_file"
wait_until "all managers to run this version" is_settled
wait_until "a leader, and all voters to answer" has_voters "${wanted_managers:-*}"
step "the roster of their keys"
renew_roster ${signing:+"$signing"} ||
  echo "The roster is unchanged. To renew it (docs/operating/roster.md): source deploy/common.sh; renew_roster" >&2
[[ -z $port ]] || publish
# An election may be under way.
manager status || wait_until "a leader" has_voters '*'
if [[ -n $port && -n ${TELEGRAPH_CLIENT_ADDRESSES:-} ]] && link=$(manager account invite --link); then
  step "for the first person outside; \`manager account invite --link\` makes another"
  echo "telegraph web $link"
elif [[ -n $port ]]; then
  echo "Invitation links name internal addresses until you give --address HOST." >&2
  step "for people outside, with the name of any host"
  echo "telegraph --manager HOST:$port --ca-fingerprint $(manager certs fingerprint /run/secrets/ca.pem) register NAME"
fi
[[ -n $has_people ]] || exit 0

step "two people"
bring_online alice
bring_online bob
telegraph alice send bob "Hello Bob, nobody else can read this." >/dev/null
telegraph bob accept alice
telegraph bob read alice
telegraph bob send alice "Hello Alice!" >/dev/null
telegraph alice read bob

cat <<END

Talk:       docker exec -it $stack-alice /telegraph send bob 'How are you?'
Look:       source deploy/common.sh; manager status
Take down:  deploy/down.sh
END
