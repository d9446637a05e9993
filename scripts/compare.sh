#!/bin/sh
# Measures the recipe comparison and updates docs/lab/RECIPE-BENCHMARKS.md, in about eight minutes on two cores.
# An interrupted call resumes; delete FOLDER to measure again.
#
#   scripts/compare.sh [FOLDER]
#
# FOLDER (runs/compare) keeps the results. STARLING names the program.
set -eu

root=$(cd "$(dirname "$0")/.." && pwd)
cd "$root"
folder=${1:-runs/compare}
program=${STARLING:-}
if [ -z "$program" ]; then
	program=bin/starling
	go build -o "$program" ./cmd/starling
fi
mkdir -p "$folder"

# run NAME MANIFEST [ARGUMENTS] keeps the summary as NAME.json.
run() {
	name=$1
	manifest=$2
	shift 2
	[ -s "$folder/$name.json" ] && return
	[ -d "$folder/$name" ] && set -- "$@" --resume latest
	"$program" testnet run "testnet/networks/$manifest.yaml" --output "$folder/$name" --json "$@" >"$folder/$name.part"
	mv "$folder/$name.part" "$folder/$name.json"
}

run shares grid-shares
run coded coded
run speedup speedup
run grid grid --set until_target=true --set 'tune.keys={train.lr: [0.57, 1.13, 1.6]}' --set tune.seeds=1 \
	--only iid,iid-10x,iid-random-10x,iid-comm-1to5,iid-death,dirichlet,dirichlet-10x,exclusive-even,exclusive
run mnist grid-mnist --set 'tune.keys={train.lr: [0.4]}' --set seeds=2 --only dpsgd,auto
run real grid-real --set runtime=process --set train.stop.time=10s --set seeds=1 --only dpsgd,auto
go run ./scripts/compare "$folder"
