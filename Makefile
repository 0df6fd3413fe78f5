# Targets of this repository; `make` lists them.

BIN            := $(CURDIR)/.bin
GOLANGCI_LINT  := github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
GOFUMPT        := mvdan.cc/gofumpt@v0.12.0
RACE_PACKAGES  := ./protocol/... ./wal/... ./cluster/... ./actors/...
FUZZ_INPUTS    ?= 1000x
SIM_SEEDS      ?= 1..2000
SERVER         ?= self
CHAOS_SEED     ?= 7
SOAK_REPORT    ?= 60
BASE           ?=
ALLOW          ?=
PREFIX         ?=
PLATFORMS      ?=

.DEFAULT_GOAL := help
.PHONY: help build install release run test test-all sim planted race lint fmt generate check-generated fuzz-smoke cover bench bench-gate bench-login bench-peers footprint chaos-smoke chaos chaos-planted stability neighbours soak clients ci clean

help: ## list the targets
	@grep -E '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  %-16s %s\n", $$1, $$2}'

build: ## build the static binary bin/chronik
	CGO_ENABLED=0 go build -trimpath -ldflags "-s -w" -o bin/chronik ./cmd/chronik

install: build ## put the program where the shell finds it, or into PREFIX/bin
	@cmd/chronik/packaging/install bin/chronik '$(PREFIX)'

release: ## build what people install into bin/release; PLATFORMS="linux/amd64 ..." for some
	go run -C cmd/chronik/packaging/release . $(if $(PLATFORMS),-platforms '$(PLATFORMS)')

run: build ## run a broker on 127.0.0.1:9092
	./bin/chronik start

test: ## run the quick test tier
	go test ./...

test-all: ## run every test at full depth, including clusters and processes
	go test -tags integration -timeout 30m ./...

sim: ## run simulated clusters that fail, SIM_SEEDS of them
	go run ./cmd/chronik sim --seeds $(SIM_SEEDS)

planted: ## plant small bugs one by one, and show that tests catch them
	go test -tags integration -v -timeout 30m ./chaos/planted -plant

race: ## run the tests under the race detector, with assertions
	go test -race -tags integration,invariants -timeout 1h $(RACE_PACKAGES)

$(BIN)/golangci-lint:
	GOBIN=$(BIN) go install $(GOLANGCI_LINT)

$(BIN)/gofumpt:
	GOBIN=$(BIN) go install $(GOFUMPT)

lint: $(BIN)/golangci-lint ## check style and layers
	$(BIN)/golangci-lint run --allow-parallel-runners ./...

fmt: $(BIN)/gofumpt $(BIN)/golangci-lint ## format the code
	$(BIN)/golangci-lint fmt ./...

generate: ## regenerate generated files
	go generate ./...

check-generated: generate ## fail if generated files are not up to date
	git diff --exit-code

fuzz-smoke: ## run every fuzz test for FUZZ_INPUTS
	.ci/fuzz $(FUZZ_INPUTS)

cover: ## show test coverage by package
	go test -tags integration -timeout 30m -cover ./...

bench: build ## measure a broker started for it; ARGS adds flags, SERVER names another binary
	./bin/chronik bench produce --server $(SERVER) $(ARGS)
	./bin/chronik bench consume --server $(SERVER) $(ARGS)
	./bin/chronik bench produce --server $(SERVER) --partitions 1000 $(ARGS)
	./bin/chronik bench produce --server $(SERVER) --partitions 1 --concurrency 1 --linger 0 $(ARGS)

bench-gate: ## compare allocations and instructions of the hot path with commit BASE; ALLOW names what may get dearer
	go run ./bench/gate -base '$(BASE)' -allow '$(ALLOW)' $(ARGS)

bench-login: ## measure a correct first authentication while 1,000 clients retry wrong passwords; fails at 2 s
	go test ./actors/serve/sasl -run '^$$' -bench FirstLoginUnderFlood -benchtime 60x $(ARGS)

bench-peers: ## measure Chronik, Apache Kafka and NATS JetStream in turn; ARGS adds flags, such as -rounds 5
	go run ./bench/peers $(ARGS)

footprint: build ## measure how soon nodes serve and what idle ones take, against limits; ARGS adds flags, such as -json
	go run ./bench/footprint $(ARGS)

chaos-smoke: ## run a few chaos scenarios, shortened
	go test -tags integration -timeout 30m ./chaos/...

chaos: ## run all chaos scenarios at full length, with HOURS=1 again and again for so long
	go test -tags integration -v ./chaos/experiment -run TestScenarios -all -full -seed $(CHAOS_SEED) -for $(or $(HOURS),0)h -timeout 0

chaos-planted: ## prove that chaos runs find bugs that are planted
	go test -tags integration -v ./chaos/planted -run TestScenariosFindBugs -chaos -timeout 1h

stability: ## run the stability suite against a cluster of three
	go test -tags integration -v ./chaos/stability -full -timeout 1h

neighbours: ## ten minutes of clients that waste what a node has, beside some that behave
	go test -tags integration -v ./chaos/neighbours -for 10m -wait 2s -timeout 1h

soak: ## load, churn and faults for HOURS (24), a line of figures every SOAK_REPORT minutes; started again it goes on
	go run ./chaos/soak -for $(or $(HOURS),24)h -report $(SOAK_REPORT)m $(ARGS)

clients: ## run real Kafka clients against a broker and against three, one of which is killed
	.ci/clients/run
	.ci/clients/run --nodes 3
	.ci/clients/secured/run

ci: ## what CI runs
	.ci/run

clean: ## remove build output
	rm -rf bin .bin .ci/work
