#!/usr/bin/env bash
# Brings up five managers in Docker Swarm, and two people who talk to each other.
#
#   deploy/up.sh [--stack FILE] [--no-people] [--publish PORT] [--relay HOST[:PORT]|off]
#
# Creates what is missing: a Swarm, the images, a certificate authority. If there are several hosts,
# first join them, give them zones (docs/deploy.md), and choose a stack file for them. `deploy/down.sh`
# removes everything again. --publish opens that TCP port of every host to people outside.
# --relay runs a relay for people behind routers on this host, which they know as HOST (port 7443).
set -euo pipefail
source "$(dirname "$0")/common.sh"

stack_file=$deploy/stack-single.yml has_people=yes port=''
while (($#)); do
  case $1 in
    --stack) stack_file=$2; shift ;;
    --no-people) has_people='' ;;
    --publish)
      port=${2:-}
      if [[ ! $port =~ ^[1-9][0-9]{0,4}$ ]] || ((port > 65535)); then
        echo "--publish needs a port, such as 8000" >&2
        exit 2
      fi
      # A standby that took the vote of a lost zone would upset the balance of the zones.
      export TELEGRAPH_PUBLIC_PORT=$port TELEGRAPH_DEAD_AFTER=${TELEGRAPH_DEAD_AFTER:-365d}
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
    *) sed -n '2,9s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
  esac
  shift
done

prepare
deploy_relay
signing=--unattended
if is_empty service "$of_stack"; then
  rm -f "$TELEGRAPH_CERTS/clients-ca.pem"
  # Managers that are created just now are believed about those on other hosts.
  if [[ ! -e $TELEGRAPH_CERTS/ca.key.roster ]] && is_empty volume "$of_stack"; then signing=''; fi
fi
step "five managers"
deploy "$stack_file"
wait_until "all managers to run this version" is_settled
wait_until "a leader, and all voters to answer" has_voters '*'
step "the roster of their keys"
renew_roster ${signing:+"$signing"} ||
  echo "The roster is unchanged. To renew it (docs/roster.md): source deploy/common.sh; renew_roster" >&2
[[ -z $port ]] || publish
# An election may be under way.
manager status || wait_until "a leader" has_voters '*'
if [[ -n $port ]]; then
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
