# make help lists the targets. Tools are built once into bin/, at the versions that CI uses.

GO        ?= go
PYTHON    ?= python3
FUZZTIME  ?= 30s
BENCHTIME ?= 1s
SEEDS     ?= 1000
FIRST     ?= 1
SOAK      ?= 1h
SEED      ?= 0
UPLOT     ?= 1.6.32
SYSTEMS   ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
RELEASE   ?= bin/release
PARTS     ?=
BASE      ?=

GOFUMPT   := bin/gofumpt-v0.12.0
HATCHLING := bin/hatchling-1.33.0

.DEFAULT_GOAL := build

.PHONY: help
help: ## list the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 16

.PHONY: build
build: ## build bin/starling
	$(GO) build -o bin/starling ./cmd/starling

.PHONY: release
release: $(HATCHLING) ## build programs, wheels, archives and checksums for SYSTEMS into bin/release
	for system in $(sort $(SYSTEMS) linux/amd64 linux/arm64); do \
	  GOOS=$${system%/*} GOARCH=$${system#*/} CGO_ENABLED=0 \
	  $(GO) build -trimpath -ldflags='-s -w' -o $(RELEASE)/$${system%/*}-$${system#*/}/ ./cmd/starling || exit; \
	done
	PYTHONPATH=$(HATCHLING) $(PYTHON) scripts/wheel/release.py $(RELEASE) $(SYSTEMS)

.PHONY: quick
quick: ## run the quickest Go tests
	$(GO) test -short -vet=off -p 4 ./...

.PHONY: test
test: ## run the default tier of tests, in about 3 minutes; it needs only Go
	$(GO) test ./...

.PHONY: release-check
release-check: ## run what a release must pass besides CI, or only PARTS of it (see .ci/release-check)
	.ci/release-check $(PARTS)

.PHONY: check-changed
check-changed: ## run the parts of the release check that changes affect, since their last pass or since BASE
	.ci/release-check changed $(BASE)

.PHONY: race
race: ## run the agent's and the launcher's short tests in random order with the race detector
	.ci/run race

# The agents of these tests are mostly idle, so all tests run at once. Those of the launcher keep the cores busy.
.PHONY: networks
networks: ## test agents behind routers and on lossy links, in network namespaces (needs Linux and root)
	$(GO) test -tags netns -vet=off -count 1 -parallel 64 -timeout 5m -skip Launcher ./internal/test/netlab
	$(GO) test -tags netns -vet=off -count 1 -parallel 4 -timeout 5m -run Launcher ./internal/test/netlab

.PHONY: nat-bench
nat-bench: ## measure paths, throughput and recovery times behind routers (needs Linux and root)
	$(GO) test -tags netns -run '^$$' -bench NAT -benchtime 1x ./internal/test/netlab

.PHONY: rented-bench
rented-bench: ## measure the launcher's traffic over ssh, and its start on 16 hosts (needs Linux and root)
	$(GO) test -tags netns -run '^$$' -bench Rented -benchtime 3x ./internal/test/netlab

.PHONY: slurm-test
slurm-test: build ## test the Slurm batch script on a local cluster (needs Linux, root and Slurm)
	deploy/slurm/try.sh bin/starling

.PHONY: lint
lint: ## run golangci-lint, which includes vet, and internal/test/tidy
	.ci/run lint
	$(GO) test ./internal/test/tidy

.PHONY: fmt
fmt: $(GOFUMPT) ## format all code
	$(GOFUMPT) -w .

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME (30s)
	@grep -rhoE --include='*_test.go' '^func Fuzz[A-Za-z0-9_]+' . >/dev/null || { echo 'no fuzz target'; exit 1; }
	@set -e; grep -rlE --include='*_test.go' '^func Fuzz' . | sort | while read -r file; do \
	  sed -nE 's/^func (Fuzz[A-Za-z0-9_]+)\(.*/\1/p' "$$file" | while read -r target; do \
	    echo "== $$(dirname "$$file") $$target"; \
	    $(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x "$$(dirname "$$file")" </dev/null; \
	  done; \
	done

.PHONY: bench
bench: ## run each benchmark for BENCHTIME (1s)
	$(GO) test -run '^$$' -bench . -benchtime $(BENCHTIME) ./...

.PHONY: build-time
build-time: ## measure the time of a first build, with an empty cache
	cache=$$(mktemp -d) && GOCACHE=$$cache bash -c 'time $(GO) build -o /dev/null ./cmd/starling'; \
		status=$$?; rm -rf "$$cache"; exit $$status

.PHONY: sim
sim: ## run the included manifests in virtual time
	$(GO) test ./testnet -run TestNetworks
	.ci/release-check comparisons

.PHONY: study
study: ## run the recipe comparison tests with ten seeds instead of three
	TEST_TIER=study STARLING_SEEDS=10 $(GO) test ./testnet/sim -run TestStudy -v

.PHONY: campaign
campaign: build ## simulate SEEDS (1000) random jobs with faults, from seed FIRST (1)
	bin/starling testnet storm --first $(FIRST) --seeds $(SEEDS)

.PHONY: soak
soak: build ## inject faults into 16 processes for SOAK (1h)
	bin/starling testnet run testnet/soak.yaml --set train.stop.time=$(SOAK)

.PHONY: launcher-soak
launcher-soak: ## train an unedited script over ssh with faults for SOAK (1h), from SEED (needs Linux and root)
	mkdir -p runs
	PYTHON=$$($(PYTHON) -c 'import sys; print(sys.executable)') \
	  $(GO) test -tags netns -v -count 1 -timeout 0 -artifacts -outputdir $(CURDIR)/runs \
	  -run 'TestSoak$$' ./internal/test/netlab -soak $(SOAK) -soak.seed $(SEED)

.PHONY: compare
compare: ## update the recipe comparison in docs/lab/RECIPE-BENCHMARKS.md (about eight minutes; resumable)
	scripts/compare.sh

.PHONY: plots
plots: ## redraw the plots of docs/lab/ALGORITHMS.md
	scripts/recipe-plots.sh
	$(GO) test ./internal/test/doctest -run TestGenerated -update

.PHONY: generate
generate: ## update the JSON schemas, the expected list of recipes and the generated sections of the manual
	$(GO) test ./cmd/starling -run 'TestSchemas|TestScripts/^recipes$$' -update
	$(GO) test ./internal/test/doctest -run TestGenerated -update

.PHONY: uplot
uplot: ## replace the dashboard's copy of uPlot with version UPLOT from npm
	mkdir -p bin && cd bin && npm pack --silent uplot@$(UPLOT)
	tar xzf bin/uplot-$(UPLOT).tgz -C observe/dashboard/web/uplot --transform 's|.*/||' \
	  package/LICENSE package/dist/uPlot.iife.min.js package/dist/uPlot.min.css

.PHONY: pytorch-newest
pytorch-newest: build ## test python/ with the newest PyTorch, JAX, Lightning and transformers (downloads gigabytes)
	python3 -m venv bin/newest
	bin/newest/bin/pip install --quiet --upgrade numpy pytest torch jax lightning transformers accelerate \
	  deepspeed keras opacus schedulefree sentence-transformers wandb mlflow-skinny \
	  peft trl datasets bitsandbytes tensorboard
	cd python && PATH="$(CURDIR)/bin:$$PATH" OMP_NUM_THREADS=1 ../bin/newest/bin/python -m pytest -rs

.PHONY: ci
ci: ## run all CI checks
	.ci/run

.PHONY: clean
clean: ## remove bin/ and runs/
	rm -rf bin runs

$(GOFUMPT):
	.ci/run tools

$(HATCHLING):
	$(PYTHON) -m pip install --quiet --only-binary :all: --target $@ hatchling==$(@:bin/hatchling-%=%)
