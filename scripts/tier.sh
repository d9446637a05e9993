#!/usr/bin/env bash
# Runs the Go tests that a tier adds to go test ./..., or lists them. internal/test/testkit has the marks of the tiers.
#   scripts/tier.sh process | long | processors | study [-list | FLAG OF go test...]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

case ${1-} in
  process) mark=Process ;;
  long) mark=Long ;;
  processors) mark=Processors ;;
  study) mark='(Study|Scale)' ;;
  *)
    sed -n '2,3s/^# //p' scripts/tier.sh >&2
    exit 2
    ;;
esac
export TEST_TIER=$1
shift

# marked prints the package and the name of each function that calls the mark.
marked() {
  go list -f '{{$dir := .Dir}}{{range .TestGoFiles}}{{$dir}}/{{.}}{{"\n"}}{{end}}{{range .XTestGoFiles}}{{$dir}}/{{.}}{{"\n"}}{{end}}' ./... |
    tr '\n' '\0' | xargs -0 awk -v call="testkit[.]${mark}[[(]" -v root="$PWD" '
      /^func / { name = $2; sub(/[(].*/, "", name) }
      $0 ~ call { dir = substr(FILENAME, length(root) + 1); sub(/\/[^\/]*$/, "", dir); print "." dir, name }' |
    sort -u
}

tests=$(marked)
if [[ ${1-} == -list ]]; then
  printf '%s\n' "$tests"
  exit
fi
packages=$(cut -d' ' -f1 <<<"$tests" | uniq)
names=$(cut -d' ' -f2 <<<"$tests" | paste -sd'|' -)
# shellcheck disable=SC2086 # one word for each package
go test -vet=off -timeout 20m -run "^($names)\$" "$@" $packages
