#!/usr/bin/env bash
# Brings up five managers in Docker Swarm, and two people who talk to each other.
#
#   deploy/up.sh [--stack FILE] [--no-people]
#
# Creates what is missing: a Swarm, the images, a certificate authority. If there are several hosts,
# first join them, give them zones (docs/deploy.md), and choose a stack file for them. `deploy/down.sh`
# removes everything again.
set -euo pipefail
source "$(dirname "$0")/common.sh"

stack_file=$deploy/stack-single.yml has_people=yes
while (($#)); do
  case $1 in
    --stack) stack_file=$2; shift ;;
    --no-people) has_people='' ;;
    *) sed -n '2,8s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
  esac
  shift
done

prepare
step "five managers"
deploy "$stack_file"
wait_until "all managers to run this version" is_settled
wait_until "a leader, and all voters to answer" has_voters '*'
manager status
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
