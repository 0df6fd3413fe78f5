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
.PHONY: help build install release run test test-all sim planted race lint fmt generate docs check-generated fuzz-smoke cover bench bench-gate bench-login bench-peers footprint chaos-smoke chaos chaos-planted stability neighbours quotas why soak clients groups ci clean

help: ## list the targets
	@grep -E '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  %-16s %s\n", $$1, $$2}'

build: ## build the static binary bin/chronik
	CGO_ENABLED=0 go build -trimpath -ldflags "-s -w" -o bin/chronik ./cmd/chronik

install: build ## install the binary into a directory on PATH, or into PREFIX/bin
	@cmd/chronik/packaging/install bin/chronik '$(PREFIX)'

release: ## build the release artifacts into bin/release; PLATFORMS="linux/amd64 ..." selects platforms
	go run -C cmd/chronik/packaging/release . $(if $(PLATFORMS),-platforms '$(PLATFORMS)')

run: build ## run a broker on 127.0.0.1:9092
	./bin/chronik start

test: ## run the quick test tier
	go test ./...

test-all: ## run every test at full depth, including clusters and processes
	go test -tags integration -timeout 30m ./...

sim: ## run the deterministic simulation for the seeds in SIM_SEEDS
	go run ./cmd/chronik sim --seeds $(SIM_SEEDS)

planted: ## run the mutation tests: plant small bugs and check that tests catch them
	go test -tags integration -v -timeout 30m ./chaos/planted -plant

race: ## run the tests under the race detector, with assertions
	go test -race -tags integration,invariants -timeout 1h $(RACE_PACKAGES)

$(BIN)/golangci-lint:
	GOBIN=$(BIN) go install $(GOLANGCI_LINT)

$(BIN)/gofumpt:
	GOBIN=$(BIN) go install $(GOFUMPT)

lint: $(BIN)/golangci-lint ## run the linters, including the import rules
	$(BIN)/golangci-lint run --allow-parallel-runners ./...

fmt: $(BIN)/gofumpt $(BIN)/golangci-lint ## format the code
	$(BIN)/golangci-lint fmt ./...

generate: ## regenerate generated files
	go generate ./...

docs: ## regenerate the pages in docs/reference
	UPDATE_DOCS=1 go test -count 1 -run '^(TestReference|TestCompatibilityIsGenerated)' ./actors/serve/handlers ./actors/serve/httpapi/admin \
		./cmd/chronik/monitoring ./cmd/chronik/internal/root ./cmd/chronik/internal/start

check-generated: generate ## fail if generated files are not up to date
	git diff --exit-code

fuzz-smoke: ## run every fuzz test on FUZZ_INPUTS inputs
	.ci/fuzz $(FUZZ_INPUTS)

cover: ## show test coverage by package
	go test -tags integration -timeout 30m -cover ./...

bench: build ## start a broker and benchmark it; ARGS adds flags, SERVER names another binary
	./bin/chronik bench produce --server $(SERVER) $(ARGS)
	./bin/chronik bench consume --server $(SERVER) $(ARGS)
	./bin/chronik bench produce --server $(SERVER) --partitions 1000 $(ARGS)
	./bin/chronik bench produce --server $(SERVER) --partitions 1 --concurrency 1 --linger 0 $(ARGS)

bench-gate: ## compare allocations and instructions of the hot path with commit BASE; ALLOW matches benchmarks that may regress
	go run ./bench/gate -base '$(BASE)' -allow '$(ALLOW)' $(ARGS)

bench-login: ## measure a correct first authentication while 1,000 clients retry wrong passwords; fails at 2 s
	go test ./actors/serve/sasl -run '^$$' -bench FirstLoginUnderFlood -benchtime 60x $(ARGS)

bench-peers: ## measure Chronik, Apache Kafka and NATS JetStream in turn; ARGS adds flags, such as -rounds 5
	go run ./bench/peers $(ARGS)

footprint: build ## check start-up time and idle CPU and memory against limits; ARGS adds flags, such as -json
	go run ./bench/footprint $(ARGS)

chaos-smoke: ## run a few chaos scenarios, shortened
	go test -tags integration -timeout 30m ./chaos/...

chaos: ## run all chaos scenarios at full length; HOURS=N repeats them for N hours
	go test -tags integration -v ./chaos/experiment -run TestScenarios -all -full -seed $(CHAOS_SEED) -for $(or $(HOURS),0)h -timeout 0

chaos-planted: ## check that chaos scenarios catch planted bugs
	go test -tags integration -v ./chaos/planted -run TestScenariosFindBugs -chaos -timeout 1h

stability: ## run the stability suite against a three-node cluster
	go test -tags integration -v ./chaos/stability -full -timeout 1h

neighbours: ## run wasteful clients alongside well-behaved ones for ten minutes
	go test -tags integration -v ./chaos/neighbours -for 10m -wait 2s -timeout 1h

quotas: ## measure how exactly byte quotas hold for Java, librdkafka and franz-go; takes 2 minutes
	.ci/clients/run --install java confluent-kafka
	go test -tags integration -count 1 -v ./bench/quotas -clients $(CURDIR)/.ci/work

why: build ## measure "chronik why" with Java, librdkafka and franz-go; takes 35 minutes
	.ci/clients/run --install java confluent-kafka
	go run ./chaos/stuck $(ARGS)

soak: ## run or resume a soak test of HOURS hours (24), reporting every SOAK_REPORT minutes
	go run ./chaos/soak -for $(or $(HOURS),24)h -report $(SOAK_REPORT)m $(ARGS)

clients: ## run real Kafka clients against one node, three nodes with one killed, and a secured cluster
	.ci/clients/run
	.ci/clients/run --nodes 3
	.ci/clients/secured/run

groups: ## time consumer groups, then run members of both protocols for five minutes while nodes are killed
	go test -tags integration -v ./actors/broker/integration/cluster -run 'DeadMember|ThousandMembers' -parallel 1 -timed
	MIXED_SECONDS=300 .ci/clients/run --nodes 3 mixed-group

ci: ## run all CI steps
	.ci/run

clean: ## remove build output
	rm -rf bin .bin .ci/work
