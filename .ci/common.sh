# shellcheck shell=bash
# What .ci/run and .ci/release-check both run. They source this file in the root of the repository.
source .ci/setup.sh

# Packages whose tests have nothing for the race detector: they compute in one goroutine, read texts or run a separate
# program.
NO_RACES='consensus(/.*)?|topology|vec|train(/data.*|/draw)?|testnet/(report|sim|storm)|examples'
NO_RACES+='|internal/test/(browser|compat|doctest|e2e|tidy)'

# The race detector leaves out the arithmetic of signatures and handshakes, which would take a fifth of its time.
RACE=(-race -gcflags={crypto/internal/fips140/{edwards25519/...,nistec/...,mlkem,sha3,bigmod},filippo.io/edwards25519/...}'=-race=false')

SLOWEST=10 # tests that a suite lists

build() { go build -o bin/starling ./cmd/starling; }

# precompile compiles packages and their tests, with fewer collections than tests that measure memory can have.
precompile() { GOGC=400 go list -export -test "$@" >/dev/null; }

# concurrent lists the packages for the race detector: their code or tests start a goroutine or use package sync.
concurrent() {
  local package dir
  go list -f '{{.ImportPath}} {{.Dir}}' ./... | while read -r package dir; do
    if grep -qE '^\s*go [A-Za-z_.]+\(|\.Go\(|"sync(/atomic)?"' "$dir"/*.go; then
      echo "$package"
    fi
  done | grep -vE "/starling/($NO_RACES)\$"
}

# go_tests runs a command of go test. It prints a line for each package, the failures, and the slowest tests.
go_tests() {
  local events=bin/go-tests-$BASHPID.json
  tool gotestsum "$GOTESTSUM" gotest.tools/gotestsum
  "bin/gotestsum-$GOTESTSUM" --format standard-quiet --hide-summary skipped --jsonfile "$events" --raw-command -- "$@" -json
  echo 'The slowest tests:'
  "bin/gotestsum-$GOTESTSUM" tool slowest --jsonfile "$events" --num "$SLOWEST"
  rm "$events"
}

# race_test runs tests in random order with the race detector, which by default sleeps for a second at each exit. It needs
# cgo, unlike the programs that tests build.
race_test() { # flag of go test, packages...
  CGO_ENABLED=1 precompile "${RACE[@]}" "${@:2}"
  CGO_ENABLED=1 go_tests go test "${RACE[@]}" -vet=off -shuffle=on -exec 'env CGO_ENABLED=0 GORACE=atexit_sleep_ms=0' "$@"
}

# pytest runs Python tests with the program in bin/. It lets Python cache bytecode, without which every process would
# compile the libraries again. With REQUIRE_TOOLS, no test may be skipped.
pytest() { # interpreter arguments...
  local log=bin/pytest-$BASHPID.log
  PATH="$PWD/bin:$PATH" OMP_NUM_THREADS=1 PYTHONDONTWRITEBYTECODE='' "$1" -m pytest -q -rsfE --durations="$SLOWEST" \
    "${@:2}" | tee "$log"
  if [[ -n ${REQUIRE_TOOLS-} ]] && grep -q '^SKIPPED' "$log"; then
    echo 'REQUIRE_TOOLS is set, so no test may be skipped' >&2
    return 1
  fi
  rm "$log"
}

# pytest_installs runs the tests of the wheel, the Git URL, python/ and the files of a release.
pytest_installs() { # arguments...
  local hatchling
  hash git make 2>/dev/null || apt_install git make
  packages
  hatchling=$(sed -n 's/^HATCHLING *:= //p' Makefile)
  make -s "$hatchling"
  PYTHONPATH=$PWD/$hatchling "$PYTHON" -m pytest -q -p no:cacheprovider --durations="$SLOWEST" "$@" scripts/wheel/tests
}

# step runs a function, and reports its times against the budget that the script defines for it. The processor time
# leaves out processes that outlive their parents, such as the peers of starling run.
step() {
  local TIMEFORMAT='%0R %0U %0S' wall user system status
  printf '== %s\n' "$1"
  set +e # a test of the status would also turn it off within the function
  { time { (set -e && "$1") 2>&3 3>&-; }; } 3>&2 2>"bin/$1.time"
  status=$?
  set -e
  read -r wall user system <"bin/$1.time"
  report "$1" "$wall" ", and $((user + system)) s of processor time" | tee "bin/$1.time"
  return "$status"
}

report() { # name seconds [remark]
  local allowed
  allowed=$(budget "$1")
  printf -- '-- %s took %d s%s' "$1" "$2" "${3-}"
  if (($2 > allowed)); then
    printf ': OVER its budget of %d s' "$allowed"
  fi
  echo
}

# usage prints the comment at the top of a script, and exits.
usage() {
  sed -n '2,/^[^#]/s/^# \?//p' "$1" >&2
  exit 2
}

# run_parts passes each part that the command line names to a function, or prints the usage if one is unknown.
run_parts() { # script function parts...
  local part
  for part in "${@:3}"; do
    if [[ " $PARTS " != *" $part "* ]]; then
      usage "$1"
    fi
  done
  for part in "${@:3}"; do
    "$2" "$part"
  done
}
