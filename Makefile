# What one does with this checkout. `make` builds orch, and `make help` lists the rest.
# Go is all that is needed; the demo uses Docker where it answers.

PREFIX ?= /usr/local
# The architectures of the Linux hosts that the installed orch can bootstrap.
ARCHES ?= amd64 arm64
PLATFORMS ?= linux-amd64 linux-arm64 darwin-amd64 darwin-arm64
# `sudo make install` may not find go, so this asks uname.
native := $(shell uname -sm | tr 'A-Z ' 'a-z-' | sed 's/x86_64/amd64/; s/aarch64/arm64/')
other-binaries := $(filter-out bin/orch-$(native),$(ARCHES:%=bin/orch-linux-%))
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null)
build-orch = CGO_ENABLED=0 go build -ldflags '-s -w' -o $@ ./cmd/orch
export CGO_ENABLED ?= 0
# With the same flags, the program, the tests and what they build share Go's cache. All of them are linked
# without debug information, so the compiler needn't write it.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false
# The same commit gets the same verdict. `make search` tries other seeds.
export RAPID_SEED ?= 1

.DEFAULT_GOAL := all
.PHONY: all install uninstall dist help demo build check check-tags lint fmt docs screenshots proto clean FORCE \
	test test-changed test-all search slowest search-sequences compare bench bench-cluster bench-network bench-scale soak

help: ## this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

all: bin/orch bin/share $(other-binaries) ## what `make install` installs; this is the default
	@touch bin/.built

install: ## orch, its man pages and completions, in PREFIX=/usr/local; ARCHES=amd64 builds for fewer hosts
	@$(run-installer)

uninstall: ## removes what `make install` has installed in PREFIX; tasks and data stay
	@$(run-installer)

run-installer = sh cmd/dist/install.sh $@ '$(DESTDIR)$(PREFIX:%/=%)' '$(MAKE)' $(other-binaries)

dist: bin/share $(PLATFORMS:%=bin/orch-%) bin/orch-linux-amd64 bin/orch-linux-arm64 ## archives, packages and checksums in bin/dist; PLATFORMS=linux-amd64 for fewer
	SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) go run ./cmd/dist $(PLATFORMS)

demo: bin/orch bin/demo ## TICK on this machine: see http://127.0.0.1:8888; CHECK=1 proves it and ends
	@bin/demo -orch bin/orch $(if $(CHECK),-check) $(if $(BUILD),-build) $(if $(RUNTIME),-runtime $(RUNTIME))

build: bin/orch ## bin/orch, static, with the version inside

bin/orch: FORCE
	$(build-orch)

bin/orch-%: FORCE
	GOOS=$(word 1,$(subst -, ,$*)) GOARCH=$(word 2,$(subst -, ,$*)) $(build-orch)

bin/share: bin/orch FORCE
	@rm -rf $@
	@mkdir -p $@/bash-completion/completions $@/zsh/site-functions $@/fish/vendor_completions.d
	SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) bin/orch man $@/man/man1 >/dev/null
	bin/orch completion bash >$@/bash-completion/completions/orch
	bin/orch completion zsh >$@/zsh/site-functions/_orch
	bin/orch completion fish >$@/fish/vendor_completions.d/orch.fish

bin/demo: FORCE
	go build -ldflags '-s -w' -o $@ ./cmd/demo

bin/prog: FORCE
	CGO_ENABLED=0 go build -ldflags '-s -w' -o $@ ./agent/runtime/runtimetest/testdata/prog

# The compiler and the simulations keep little and make much garbage.
check lint test search bin/orch bin/demo: export GOGC ?= 400

# The programs that tests run are built once for all packages.
test-programs := bin/orch bin/prog
test-env = ORCH_TEST_BIN='$(CURDIR)/bin' ORCH_TEST_PROG='$(CURDIR)/bin/prog'

# In `make check test`, the fast tests run only once, with all others.
check: lint $(test-programs) ## gofmt, vet, staticcheck and the fast tests: before each commit
	$(if $(filter test,$(MAKECMDGOALS)),,$(test-env) go test -short -vet=off -p 4 ./...)

# $(call cross-vet,OS,ARCH) vets the packages that orch links on another platform, with their tests. The tests of
# cmd/orch itself need Linux, so its other files are named. What is compiled for that never runs, so it isn't optimized.
cross-vet = export GOOS=$(1) GOARCH=$(2) CGO_ENABLED=0 GOFLAGS="-trimpath '-gcflags=all=-dwarf=false -N -l'"; \
	go vet $$(go list -deps ./cmd/orch | grep '^orch/' | grep -vx orch/cmd/orch) && \
	go vet $$(go list -f '{{range .GoFiles}}cmd/orch/{{.}} {{end}}' ./cmd/orch)

lint:
	@unformatted=$$(gofmt -l agent builtins cmd engine internal playbooks); \
	if [ -n "$$unformatted" ]; then echo "gofmt these (make fmt):"; echo "$$unformatted"; exit 1; fi
	go vet ./...
	$(call cross-vet,darwin,arm64)
	$(call cross-vet,linux,arm64)
	go tool staticcheck ./...

# `make test` has every package that these two lists leave, so a new package needs no entry. CI also runs the first
# list: cmd, and the packages whose tests spend their time in real programs, sockets or disks. The longest come first.
programs := ./cmd/e2e/cluster ./cmd/e2e/cli ./cmd/e2e/together ./cmd/e2e/compat ./engine/store ./agent/dataplane/... \
	./agent/runtime/... ./engine/backup/cluster ./playbooks/eval ./cmd/... ./engine ./agent/volume/... \
	./agent/backup/... ./agent/logs/... ./engine/api/repository ./playbooks/packages/... ./internal/conventions
# These run when a change calls for them (`make test-changed`), and before a release.
others := ./cmd/e2e/hosts ./cmd/internal/testhosts ./cmd/e2e/docker ./agent/runtime/docker ./cmd/internal/build \
	./cmd/e2e/backup ./agent/backup ./internal/restic ./cmd/e2e/library ./cmd/e2e/browser ./cmd/e2e/install \
	./cmd/e2e/arm64 ./cmd/demo
# The race detector skips these. They compute on one goroutine, run orch as a program, or aren't part of it.
raceless := ./cmd/internal/testhosts/... ./cmd/demo/... ./cmd/bench/... ./cmd/search ./cmd/e2e/... ./cmd/orch \
	./builtins/... ./engine/simulate/... ./engine/spec/... ./engine/control/reconcile ./playbooks/compose/... \
	./playbooks/packages ./internal/conventions
# Those whose code or tests start a goroutine.
concurrent = $(sort $(dir $(shell grep -rlE --include='*.go' --exclude-dir=testdata \
	'^\s*go [a-zA-Z]|\.Go\b' ./agent ./cmd ./engine ./internal ./playbooks)))
# $(call except,A,B) lists the packages of A that aren't in B.
except = $(filter-out $(shell go list -find $(2)),$(shell go list -find $(1)))

longest := ./engine/simulate/simtest ./internal/sizelimit ./playbooks/...

# The arguments of `go test` for each part that has a name. Any other PART is a list of packages.
part.default = -p 6 ./cmd/e2e/readme $(call except,$(longest) ./...,$(programs) $(others))
part.programs = -p 3 -skip '^TestTickOn' $(call except,$(programs),$(others) ./cmd/e2e/readme ./cmd/e2e/vm) ./cmd/demo
part.race = -p 4 -short $(call except,$(concurrent),$(raceless))
part.race-all = -p 4 $(call except,./...,$(raceless))
part.hosts = ./cmd/e2e/hosts $(if $(RUN),,-args -core)
part.others = -p 1 $(others)
RACE ?= $(filter race race-all,$(PART))
parts := default programs race race-all hosts others
ifneq ($(filter-out $(parts) ./% orch/%,$(PART)),)
$(error PART must be one of $(parts), or packages such as ./engine/state)
endif
results = bin/test$(if $(filter $(parts),$(1)),-$(1)).json

# $(call run-tests,PART) runs `go test`, and keeps the results in bin/test-PART.json, or bin/test.json for a list.
# A pattern that is copied from the source of a Markdown table has \| for |, and would select none.
run-tests = $(test-env) $(if $(RACE),CGO_ENABLED=1 GORACE=atexit_sleep_ms=0) \
	go tool gotestsum --format pkgname --format-hide-empty-pkg $(if $(filter race,$(1)),--hide-summary skipped) \
	--jsonfile $(call results,$(1)) -- -vet=off -timeout 8h $(if $(RACE),-race) \
	$(if $(RUN),-run '$(subst \|,|,$(value RUN))') $(if $(PARALLEL),-parallel $(PARALLEL)) \
	$(or $(part.$(1)),-p 1 $(1))

test: $(test-programs) ## the playbooks, the packages and the README's commands; or PART=programs, race, hosts, others or ./PACKAGE, and RUN=TEST
	$(if $(PART),,bin/orch test playbooks/*_test.star)
	@$(call run-tests,$(or $(PART),default))
	$(if $(RUN),@grep -q '"Action":"run"' $(call results,$(or $(PART),default)) || { echo 'RUN matches no test'; exit 1; })

test-changed: ## the tests outside CI that your changes since BASE=main call for; DRY=1 only prints them
	@go run ./cmd/changed -base '$(or $(BASE),main)' $(if $(filter-out 0,$(DRY)),-dry-run) \
		-race '$(call except,./...,$(raceless))' $(others)

test-all: ## .ci/run and all tests outside it, before a release; installs missing packages, so it needs root
	@.ci/run --all

slowest: ## the ten slowest tests of the last runs
	@echo 'The slowest tests:'; cat bin/test*.json | go tool gotestsum tool slowest --num 10

search: $(test-programs) $(if $(RUN),,search-sequences) ## all properties with fresh seeds, for MINUTES=30; prints the command that repeats each failure
	$(test-env) go run ./cmd/search -minutes '$(or $(MINUTES),30)' -run '$(value RUN)'

search-sequences: ## the first part of search: all sequences of DEPTH=5 events on a service with one replica
	go test -vet=off -timeout 0 -v ./engine/simulate/simtest -run '^TestOneReplicaHasOneCopy$$' -depth '$(or $(DEPTH),5)'

compare: ## shows that the engine decides exactly as it did at BASE=HEAD, in 1,000 random scripts and the transcripts
	.ci/compare '$(or $(BASE),HEAD)'

check-tags: build ## compares the images that orch recommends with OFFICIAL=DIR, a clone of docker-library/official-images
	.ci/tags '$(OFFICIAL)'

bench: build ## how fast orch is, beside a peer or a limit in the same run; PARTS=1: the parts, too
	go run ./cmd/bench -orch bin/orch
	$(if $(PARTS),go test -run '^$$$$' -bench . -benchmem ./...)

bench-cluster: build ## a cluster of three hosts beside Docker Swarm on the same; needs root and Docker
	go run ./cmd/bench -cluster -orch bin/orch
	ORCH_TEST_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -timeout 40m -v ./cmd/e2e/hosts -run '^TestProblems$$' \
		>bin/problems.log; status=$$?; sed -n 's/^ *| //p; /--- FAIL/p' bin/problems.log; exit $$status

bench-network: build ## the data plane beside HAProxy and nginx (apt-get install haproxy nginx wrk), and on three hosts; needs root and Docker
	go run ./cmd/bench -network -orch bin/orch

full-scale := -nodes 5000 -tasks 1000000 -only one,square,many,tenth,hundredth,networks,plan

bench-scale: build ## one engine with many simulated nodes and tasks: NODES=1000 TASKS=10000; FULL=1: a million
	go run ./cmd/bench -scale $(if $(FULL),$(full-scale),\
		-nodes $(or $(NODES),1000) -tasks $(or $(TASKS),10000))

soak: build ## three engines with 100,000 simulated tasks that crash, roll out and fail over: MINUTES=10
	go run ./cmd/bench -scale -only soak -nodes $(or $(NODES),1000) -tasks $(or $(TASKS),100000) -minutes $(or $(MINUTES),10)

fmt: build ## gofmt, and orch fmt for the playbooks
	gofmt -w agent builtins cmd engine internal playbooks
	bin/orch fmt playbooks

docs: ## docs/reference, from the texts of `orch help` and `orch doc`
	go test -vet=off -count=1 ./cmd/orch -run '^TestReference$$' -rewrite

screenshots: build ## the pictures of the web UI in docs/, and those of all views in bin/screenshots; needs root, Docker, restic and Chromium
	rm -rf bin/screenshots && mkdir bin/screenshots
	SCREENSHOTS=$(CURDIR)/bin/screenshots ORCH_TEST_BIN=$(CURDIR)/bin \
		go test -vet=off -count=1 -timeout 20m ./cmd/e2e/browser -run '^Test(UI|Verdicts)OnHosts$$'
	cp bin/screenshots/web-ui-*.png docs/

proto: ## the Go code of engine/api/*.proto
	@command -v protoc >/dev/null || { echo "protoc is missing: apt-get install protobuf-compiler libprotobuf-dev"; exit 1; }
	go build -o bin/ google.golang.org/protobuf/cmd/protoc-gen-go connectrpc.com/connect/cmd/protoc-gen-connect-go
	PATH="$(CURDIR)/bin:$$PATH" protoc --go_out=. --go_opt=module=orch \
		--connect-go_out=. --connect-go_opt=module=orch engine/api/*.proto

clean: ## removes bin/
	rm -rf bin

FORCE:
