# make help lists the targets. Tools are built once into bin/, at the versions that CI uses.

GO        ?= go
FUZZTIME  ?= 30s
BENCHTIME ?= 1s
SEEDS     ?= 1000
FIRST     ?= 1
SOAK      ?= 1h

GOLANGCI_LINT := bin/golangci-lint-v2.15.0
GOFUMPT       := bin/gofumpt-v0.12.0

.DEFAULT_GOAL := build

.PHONY: help
help: ## what can be made
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 10

.PHONY: build
build: ## the program, as bin/starling
	$(GO) build -o bin/starling ./cmd/starling

.PHONY: release
release: ## the program for other machines, in bin/release
	for system in linux/amd64 linux/arm64 darwin/arm64 windows/amd64; do \
	  GOOS=$${system%/*} GOARCH=$${system#*/} CGO_ENABLED=0 \
	  $(GO) build -trimpath -o bin/release/$${system%/*}-$${system#*/}/ ./cmd/starling || exit; \
	done

.PHONY: test
test: ## all tests
	$(GO) test ./...

.PHONY: race
race: ## all tests of the program in random order under the race detector
	.ci/run race

.PHONY: lint
lint: $(GOLANGCI_LINT) ## vet, golangci-lint and the rules of internal/tidy
	$(GO) vet ./...
	$(GOLANGCI_LINT) run
	$(GO) test ./internal/tidy

.PHONY: fmt
fmt: $(GOFUMPT) ## format all code
	$(GOFUMPT) -w .

.PHONY: fuzz
fuzz: ## every fuzz target for FUZZTIME each (30s)
	@grep -rhoE --include='*_test.go' '^func Fuzz[A-Za-z0-9_]+' . >/dev/null || { echo 'no fuzz target'; exit 1; }
	@set -e; grep -rlE --include='*_test.go' '^func Fuzz' . | sort | while read -r file; do \
	  sed -nE 's/^func (Fuzz[A-Za-z0-9_]+)\(.*/\1/p' "$$file" | while read -r target; do \
	    echo "== $$(dirname "$$file") $$target"; \
	    $(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x "$$(dirname "$$file")" </dev/null; \
	  done; \
	done

.PHONY: bench
bench: ## every benchmark for BENCHTIME each (1s)
	$(GO) test -run '^$$' -bench . -benchtime $(BENCHTIME) ./...

.PHONY: sim
sim: ## the short simulations that CI runs
	.ci/run simulations

.PHONY: study
study: ## what recipes claim of each other, with ten seeds instead of three
	STARLING_SEEDS=10 go test ./testnet/sim -run TestStudy -v

.PHONY: campaign
campaign: build ## SEEDS random networks in random storms (1000), from seed FIRST (1) on: failures say how to repeat them
	bin/starling testnet storm --first $(FIRST) --seeds $(SEEDS)

.PHONY: soak
soak: build ## sixteen processes under a punisher for SOAK (1h)
	bin/starling testnet run testnet/soak.yaml --set train.stop.time=$(SOAK)

.PHONY: compare
compare: ## docs/RECIPES-COMPARED.md from all its runs: under 30 minutes, resumes when interrupted
	scripts/compare.sh

.PHONY: plots
plots: ## the plots of docs/recipes.md
	scripts/recipe-plots.sh

.PHONY: pytorch-newest
pytorch-newest: build ## the tests of python/ with the newest PyTorch, JAX, Lightning and transformers: gigabytes
	python3 -m venv bin/newest
	bin/newest/bin/pip install --quiet --upgrade numpy pytest torch jax lightning transformers accelerate
	cd python && PATH="$(CURDIR)/bin:$$PATH" OMP_NUM_THREADS=1 ../bin/newest/bin/python -m pytest -rs

.PHONY: ci
ci: ## all that CI does
	.ci/run

.PHONY: clean
clean: ## remove what was built and what was run
	rm -rf bin runs

$(GOLANGCI_LINT):
	.ci/run tools

$(GOFUMPT):
	.ci/run tools
