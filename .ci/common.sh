# shellcheck shell=bash
# What .ci/run and .ci/release-check both run. They source this file in the root of the repository.
source .ci/setup.sh

# Packages whose tests have nothing for the race detector: they compute in one goroutine, read texts or run a separate
# program.
NO_RACES='consensus(/.*)?|topology|vec|train(/data.*|/draw)?|testnet/(report|sim|storm)|examples'
NO_RACES+='|internal/test/(browser|compat|doctest|e2e|tidy)'

# The race detector leaves out the arithmetic of signatures and handshakes, which would take a fifth of its time.
RACE=(-race -gcflags={crypto/internal/fips140/{edwards25519/...,nistec/...,mlkem,sha3,bigmod},filippo.io/edwards25519/...}=-race=false)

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

# race_compile needs cgo, unlike the programs that tests build.
race_compile() {
  local packages
  mapfile -t packages < <(concurrent)
  CGO_ENABLED=1 precompile "${RACE[@]}" "${packages[@]}"
}

# race_test runs the tests of those packages in random order. By default the detector sleeps for a second at each exit.
race_test() { # flags of go test
  local packages
  mapfile -t packages < <(concurrent)
  CGO_ENABLED=1 go test "${RACE[@]}" -vet=off -shuffle=on -exec 'env CGO_ENABLED=0 GORACE=atexit_sleep_ms=0' "$@" \
    "${packages[@]}"
}

# pytest runs Python tests with the program in bin/. It lets Python cache bytecode, without which every process would
# compile the libraries again. With REQUIRE_TOOLS, no test may be skipped.
pytest() { # interpreter arguments...
  local log=bin/pytest-$BASHPID.log
  PATH="$PWD/bin:$PATH" OMP_NUM_THREADS=1 PYTHONDONTWRITEBYTECODE='' "$1" -m pytest -q -rs "${@:2}" | tee "$log"
  if [[ -n ${REQUIRE_TOOLS-} ]] && grep -q '^SKIPPED' "$log"; then
    echo 'REQUIRE_TOOLS is set, so no test may be skipped' >&2
    return 1
  fi
  rm "$log"
}

step() {
  local start=$SECONDS
  printf '== %s\n' "$1"
  "$1"
  printf -- '-- %s took %d s\n' "$1" $((SECONDS - start))
}

# run_parts runs the parts that the command line names, or prints the comment at the top of the script.
run_parts() { # script known parts...
  local part
  for part in "${@:3}"; do
    if [[ " $2 " != *" $part "* ]]; then
      sed -n '2,/^[^#]/s/^# \?//p' "$1" >&2
      exit 2
    fi
  done
  for part in "${@:3}"; do
    step "$part"
  done
}
