# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Part of common.sh: the names by which services know their images.
#
# An id is a poor name. It differs between Docker's classic image store and containerd's, and the latter
# drops an image when its last tag moves. With an ordinary tag, Swarm prefers what a registry has under
# that name. So an image gets a *lasting name*: a tag that never moves, at a registry that cannot exist.

# Nothing can listen at port 0, and Docker asks neither DNS nor a proxy for this address.
no_registry=127.0.0.1:0

# Docker prints an empty line for an image that it lacks.
image_id() { docker image inspect --format '{{.Id}}' "$1" | grep .; }

# Prints the lasting name of an image, which gets one if it has none: `lasting_name REPOSITORY IMAGE`.
lasting_name() {
  local id name
  if ! id=$(image_id "$2" 2>/dev/null); then
    # This may be its id in the other store, from which a host with that store has made the name.
    if [[ $2 == sha256:* ]]; then echo "$no_registry/$1:${2:7:16}"; else echo "$2"; fi
    return
  fi

  name=$(docker image inspect --format '{{range .RepoTags}}{{println .}}{{end}}' "$id" | sort | sed -n "\|^$no_registry/$1:|p")
  if [[ -z $name ]]; then
    name=$no_registry/$1:${id:7:16}
    docker tag "$id" "$name" || return
  fi
  echo "${name%%$'\n'*}"
}

# `is_same_image REPOSITORY IMAGE IMAGE`
is_same_image() { [[ $(lasting_name "$1" "$2") == "$(lasting_name "$1" "$3")" ]]; }

# Prints the ids and lasting names that the services of managers and relays have. A registry's digest lasts too.
names_in_use() {
  local filter=$of_stack
  [[ $1 != telegraph-relay ]] || filter=$of_relay
  docker service ls --quiet --filter "$filter" |
    xargs --no-run-if-empty docker service inspect --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}' |
    sed -nE "\#^(sha256:|$no_registry/)|@sha256:#p" | sort -u
}

# Prints the names of an image, the best first: `names_of REPOSITORY IMAGE`. One that is in use restarts
# nothing. The id serves hosts that got the image from a plain `docker save`.
names_of() {
  local name
  {
    for name in $(names_in_use "$1"); do
      if is_same_image "$1" "$2" "$name"; then echo "$name"; fi
    done
    lasting_name "$1" "$2"
    image_id "$2" 2>/dev/null || true
  } | awk '!seen[$0]++'
}

# Prints a name by which all these hosts can run an image: `shared_name REPOSITORY IMAGE HOSTS`. A forced
# rollout gets the one that most hosts have.
shared_name() {
  local names name said reason=''
  names=$(names_of "$1" "$2") || return
  for name in $names; do
    if said=$(check_image "$name" "$3" 2>&1); then
      echo "$name"
      return
    fi
    # The lasting name fails only on the hosts that need a copy.
    [[ $name == sha256:* ]] || reason=$said
  done

  [[ -n ${is_forced:-} ]] || refuse "$reason" || return
  for name in $names; do
    echo "$(in_parallel "$3" print_if_runs "$name" 2>/dev/null | wc -l) $name"
  done | sort --stable -k 1,1nr | awk 'NR == 1 { print $2 }'
}

print_if_runs() { ! runs_image "$@" || echo "$2"; }

# Fails unless hosts have an image, and can run its program: `check_image IMAGE HOSTS`.
check_image() {
  in_parallel "$2" runs_image "$1" ||
    refuse "nothing was changed. Copy the images to each host, with the names that both of Docker's image stores keep:" \
      "deploy/manager.sh save-images | ssh HOST docker load"
}

runs_image() {
  if [[ $2 == "$(this_host)" ]]; then
    docker run --rm --pull never --network none "$1" --version >/dev/null
  else
    job "$2" "$1" --version >/dev/null
  fi
}

version_of() { docker run --rm --pull never --network none "$1" --version 2>/dev/null; }

# Whether this output of --version is that of a release before 0.2.0.
is_too_old() { [[ $1 =~ \ 0\.1\. ]]; }

# Fails if an image is too old for these scripts. Other checks report one that does not run.
check_version() {
  local version
  version=$(version_of "$1") || return 0
  ! is_too_old "$version" || refuse_version "the image has $version"
}

# Fails if a manager runs a release beside which no later one may start. It asks one task for each image.
check_running_versions() {
  local names task version
  mapfile -t names < <(services | cut -d ' ' -f 1)
  while read -r task; do
    version=$(version_of "$(cut -d ' ' -f 3 <<<"$task")" || beside_task "$task" --version 2>/dev/null </dev/null) || continue
    ! is_too_old "$version" || refuse_version "${task%% *} runs $version" || return
  done < <(running_in "${names[@]}" | sort -u -k 3,3)
}

refuse_version() {
  refuse "Nothing was changed, because $1, and these scripts need 0.2.0 or later. Upgrade a stack to 0.2.0 first, with the" \
    "scripts of that release (docs/operating/upgrading.md). Name a later image with TELEGRAPH_TAG."
}

# Writes the images of managers and relays for `docker load`: `save_images [TAG]`. Without a tag, all versions.
save_images() {
  local repository name lasting names=()
  for repository in telegraph-{manager,relay}; do
    for name in $(docker image ls --format '{{.Repository}}:{{.Tag}}' | grep -xE "($no_registry/)?$repository:${1:-[^<].*}"); do
      lasting=$(lasting_name "$repository" "$name") || return
      names+=("$name" "$lasting")
    done
  done

  ((${#names[@]})) || refuse "this host has no such images: build them with deploy/build-image.sh" || return

  # The load may move the only tag of an image that a service knows by its id.
  for repository in telegraph-{manager,relay}; do
    for name in $(names_in_use "$repository" 2>/dev/null | grep ^sha256:); do
      if image_id "$name" &>/dev/null; then names+=("$(lasting_name "$repository" "$name")"); fi
    done
  done
  printf '%s\n' "${names[@]}" | sort -u | xargs docker save
}

# Gives the image of REPOSITORY:TAG a further tag, before a build moves that one. Services may know the image
# by its id. The tag is in the same repository, so that a plain `docker save` takes it to the other hosts.
keep_image() {
  local id
  id=$(image_id "$1" 2>/dev/null) || return 0
  docker tag "$id" "${1%:*}:kept-${id:7:16}"
}

# Prints the id of the image that TELEGRAPH_TAG names, or else the id or lasting name of the one that managers
# run. That is not always the one of their service, which may have failed to start.
current_image() {
  local service running name
  service=$(voter_services 2>/dev/null | sed -n 1p) || true
  running=$(containers | tail -n 1)
  if [[ -n ${TELEGRAPH_TAG:-} || -z $service$running ]]; then
    image_id "$image"
  elif [[ -n $running ]]; then
    docker container inspect --format '{{.Image}}' "$running"
  else
    name=$(running_voters | awk 'NR == 1 { print $3 }' | grep . || image_of "$service") || return
    image_id "$name" 2>/dev/null || lasting_name telegraph-manager "$name"
  fi
}
