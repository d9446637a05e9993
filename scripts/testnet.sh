#!/bin/sh
# Runs a test network on this machine.
#
#   scripts/testnet.sh [MANIFEST or TOPOLOGY-FILE] [PEERS] [more arguments of `starling testnet run`]
#
# A topology file (edge list, DOT or JSON) replaces the graph of testnet/networks/ring-8.yaml. PEERS overrides the
# number of peers. RUNTIME=inproc or RUNTIME=process runs over libp2p instead of in virtual time.
set -eu

case ${1:-} in
-h | --help)
	sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0"
	exit
	;;
esac

root=$(cd "$(dirname "$0")/.." && pwd)
what=${1:-$root/testnet/networks/ring-8.yaml}
peers=${2:-}
[ $# -ge 1 ] && shift
[ $# -ge 1 ] && shift

program=${STARLING:-}
if [ -z "$program" ]; then
	program=$root/bin/starling
	(cd "$root" && go build -o "$program" ./cmd/starling)
fi

case $what in
*.yaml | *.yml) manifest=$what ;;
*)
	file=$(cd "$(dirname "$what")" && pwd)/$(basename "$what")
	manifest=$root/testnet/networks/ring-8.yaml
	[ -n "$peers" ] || peers=$("$program" topology check --json "$file" | sed -n 's/.*"peers":\([0-9]*\).*/\1/p')
	name=$(basename "${what%.*}" | tr -c 'A-Za-z0-9._\n-' -)
	set -- --set "topology={graph: file, file: $file}" --set "name=$name" \
		--set "description=equal peers on the graph of $name" --set 'expect=[]' "$@" # they hold only for the ring
	;;
esac
[ -z "$peers" ] || set -- --set "peers.count=$peers" "$@"
[ -z "${RUNTIME:-}" ] || set -- --set "runtime=$RUNTIME" "$@"

exec "$program" testnet run "$manifest" "$@"
