# shellcheck shell=bash
# Chooses the parts of .ci/release-check by the rules in .ci/affects, and records the commit at which each last passed.
# The records are in the Git directory, so they belong to one clone.

record_of() { git rev-parse --git-path "release-check/$1"; }

# last_pass prints the commit at which a part last passed, if Git still has it.
last_pass() { git rev-parse -q --verify "$(cat "$(record_of "$1")")^{commit}" || true; } 2>/dev/null

# clean_commit prints HEAD, if the working tree is exactly that commit.
clean_commit() {
  if [[ -z $(git status --porcelain --untracked-files=normal) ]]; then
    git rev-parse HEAD || true
  fi
} 2>/dev/null

# recorded_step runs a part. A failure deletes its record, and a pass with uncommitted changes leaves that as it was.
recorded_step() {
  local record passed began
  if ! record=$(record_of "$1" 2>/dev/null); then # not a clone
    step "$1"
    return
  fi
  passed=$(last_pass "$1")
  began=$(clean_commit)
  rm -f "$record"
  step "$1"
  if [[ -n $began && $(clean_commit) == "$began" ]]; then
    passed=$began
  fi
  mkdir -p "${record%/*}"
  echo "$passed" >"$record"
}

# pathspecs prints those of the rules whose parts match a pattern, one to a line.
pathspecs() { sed -nE "s/^([^#:]+):(.* )?($1)( .*)?\$/\1/p" .ci/affects | tr -s ' ' '\n'; }

# first_change prints a path at which the working tree differs from a commit, if any does.
first_change() { # commit pathspecs...
  {
    git diff --name-only --no-renames "$1" -- "${@:2}" && git ls-files --others --exclude-standard -- "${@:2}"
  } | sed -n 1p
}

# change_since prints why a part must run again after a commit, or nothing.
change_since() { # part commit
  local own known path
  mapfile -t own < <(pathspecs "$1|all")
  mapfile -t known < <(pathspecs '[a-z]+')
  path=$(first_change "$2" "${own[@]}") || return
  if [[ -n $path ]]; then
    echo "$path has changed since ${2:0:8}"
    return
  fi
  path=$(first_change "$2" "${known[@]/#/:!}") || return
  echo "${path:+$path has no rule in .ci/affects}"
}

# verdict prints "run" or "skip", and the reason. The base counts as a commit at which every part has passed.
verdict() { # part base
  local commit why='no pass is recorded, and no base is given'
  for commit in $(last_pass "$1") $2; do
    why=$(change_since "$1" "$commit") || return
    if [[ -z $why ]]; then
      echo "skip  nothing that affects it has changed since ${commit:0:8}"
      return
    fi
  done
  echo "run   $why"
}

# run_changed lists all parts with their verdicts, and then runs those that must run.
run_changed() { # [--list] [base]
  local runs=true base='' part line due=()
  if [[ ${1-} == --list ]]; then
    runs=false
    shift
  fi
  if (($# > 1)); then
    usage .ci/release-check
  fi
  if (($# == 1)) && ! base=$(git rev-parse -q --verify --end-of-options "$1^{commit}"); then
    echo "the base $1 is not a commit of this repository: name one such as main, or leave it out" >&2
    exit 2
  fi
  for part in $PARTS; do
    line=$(verdict "$part" "$base")
    printf '%-13s%s\n' "$part" "$line"
    if $runs && [[ $line == run* ]]; then
      due+=("$part")
    fi
  done
  for part in "${due[@]}"; do
    recorded_step "$part"
  done
}
