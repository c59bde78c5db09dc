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
# With the same flags, the program, the tests and what they build share Go's cache.
export GOFLAGS += -trimpath
# The same commit gets the same verdict. `make search` tries other seeds.
export RAPID_SEED ?= 1

.DEFAULT_GOAL := all
.PHONY: all install uninstall dist help demo build check check-tags lint fmt docs screenshots proto clean FORCE \
	test test-tour test-packages test-e2e test-all test-race test-race-core test-hosts test-hosts-core \
	test-browser test-install test-arm64 test-restic test-unprivileged test-demo test-docker29 test-vm search slowest \
	test-changed search-sequences compare bench bench-cluster bench-network bench-scale soak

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

# The programs that tests run are built once for all packages.
test-programs := bin/orch bin/prog
test-env = ORCH_TEST_BIN='$(CURDIR)/bin' ORCH_TEST_PROG='$(CURDIR)/bin/prog'

# In `make check test`, the fast tests run only once, with all others.
check: lint $(test-programs) ## gofmt, vet, staticcheck and the fast tests: before each commit
	$(if $(filter test,$(MAKECMDGOALS)),,$(test-env) go test -short -vet=off -p 4 ./...)

# $(call cross-vet,OS,ARCH) vets the packages that orch links on another platform, with their tests. The tests of
# cmd/orch itself need Linux, so its other files are named.
cross-vet = export GOOS=$(1) GOARCH=$(2) CGO_ENABLED=0; \
	go vet $$(go list -deps ./cmd/orch | grep '^orch/' | grep -vx orch/cmd/orch) && \
	go vet $$(go list -f '{{range .GoFiles}}cmd/orch/{{.}} {{end}}' ./cmd/orch)

lint:
	@unformatted=$$(gofmt -l agent builtins cmd engine internal playbooks); \
	if [ -n "$$unformatted" ]; then echo "gofmt these (make fmt):"; echo "$$unformatted"; exit 1; fi
	go vet ./...
	$(call cross-vet,darwin,arm64)
	$(call cross-vet,linux,arm64)
	go tool staticcheck ./...

# $(call packages,A,B) lists the packages of A that aren't in B.
packages = $(filter-out $(shell go list $(2)),$(shell go list $(1)))
# $(call run-tests,ARGUMENTS) runs `go test`, and keeps the results in bin/TARGET.json. RUN=PATTERN selects tests.
# A pattern that is copied from the source of a Markdown table has \| for |, and would select none.
run-tests = $(test-env) GORACE=atexit_sleep_ms=0 \
	go tool gotestsum $(report) --format-hide-empty-pkg --jsonfile bin/$@.json -- \
	-vet=off -timeout 100m $(if $(RUN),-run '$(subst \|,|,$(value RUN))') $(1)
report := --format pkgname

with-hosts := ./cmd/e2e/hosts ./cmd/internal/testhosts
# The packages and tests that `make test` and `make test-e2e` leave to other targets.
other-packages := $(with-hosts) ./cmd/e2e/arm64 ./cmd/e2e/browser ./cmd/e2e/install ./cmd/e2e/vm
demo-tests := ^TestTickOn
# Those that compute on one goroutine or run orch as a program, where the race detector has nothing to find.
raceless := $(with-hosts) ./cmd/demo ./cmd/e2e/... ./cmd/orch ./builtins/... ./engine/simulate/... ./engine/spec/... \
	./engine/control/reconcile ./playbooks/compose/... ./playbooks/packages ./internal/conventions
# Those whose code or tests start a goroutine or have a mutex.
concurrent = $(sort $(dir $(shell grep -rlE --include='*.go' --exclude-dir=testdata \
	'^\s*go [a-zA-Z]|\.Go\b|sync\.(RW)?Mutex' ./agent ./cmd ./engine ./internal ./playbooks)))

# `make test-e2e` has the packages whose tests spend their time in real programs: orch, Docker, restic, sshd, a firewall
# or a registry. `make test` has all others, so a new package needs no entry. Several packages run at once, the longest
# first, because many tests wait more than they compute.
e2e-packages := ./cmd/e2e/cli ./agent/runtime/docker ./cmd/e2e/cluster ./cmd/e2e/compat ./cmd/e2e/library \
	./agent/backup ./internal/restic ./agent/dataplane/firewall ./playbooks/packages/fetch ./engine/backup/cluster \
	./cmd/internal/build ./cmd/internal/sshexec ./cmd/search ./agent/backup/probe ./agent/backup/scratch \
	./engine/api/repository
longest := ./agent/dataplane/ingress ./agent/dataplane/proxy ./engine/simulate/simtest ./engine/store ./playbooks/...
# The tests of cmd/e2e/cli that `make test` runs, and `make test-e2e` therefore leaves out. They need only Go.
tour-scripts := examples|doc|stacks|secret|exec|logs|explain|rollback|volume_trash|webhook
tour := ^TestReadme$$|^TestReadmeRoutes$$|^TestScript$$/^($(tour-scripts))$$

test: test-tour test-packages $(if $(RACE),test-race) ## the tests of the language, the packages and the simulations, and a dozen end-to-end scripts

test-tour: report := --format testname
test-tour: $(test-programs)
	bin/orch test playbooks/
	@$(call run-tests,./cmd/e2e/cli -parallel 12 $(if $(RUN),,-run '$(tour)'))

test-packages: $(test-programs)
	@$(call run-tests,-p 6 -skip '$(demo-tests)' $(call packages,$(longest) ./...,$(e2e-packages) $(other-packages)))

test-e2e: $(test-programs) ## the other tests for one machine, with real programs; it lists those that lack root or a program
	@$(call run-tests,-p 4 $(if $(RUN),,-skip '$(tour)') $(e2e-packages))

test-changed: ## the parts of test-all that CI leaves out and your changes since BASE=main call for; DRY=1 only prints them
	@go run ./cmd/changed -base '$(or $(BASE),main)' $(if $(filter-out 0,$(DRY)),-dry-run)

test-all: ## check, test, test-e2e, the demos and the targets down to test-demo; installs missing packages, so it needs root
	@.ci/run --all

test-race: $(test-programs) ## the tests for one machine with the race detector; needs a C compiler
	@CGO_ENABLED=1 $(call run-tests,-p 4 -race $(call packages,./...,$(raceless)))

# The tests that -short leaves out have run in other steps, without the race detector.
test-race-core: report += --hide-summary skipped
test-race-core: $(test-programs) ## CI's part of test-race: the fast tests of the packages where goroutines meet
	@CGO_ENABLED=1 $(call run-tests,-p 4 -race -short $(call packages,$(concurrent),$(raceless)))

test-hosts: $(test-programs) ## the tests on several hosts, a few at a time, or PARALLEL=1; needs root and Docker
	@$(call run-tests,-p 1 -timeout 8h $(if $(PARALLEL),-parallel $(PARALLEL)) $(with-hosts))

test-hosts-core: $(test-programs) ## CI's part of test-hosts
	@$(call run-tests,./cmd/e2e/hosts $(if $(RUN),,-args -core))

test-browser: $(test-programs) ## the web UI and routes in Chromium; needs root and Docker
	@$(call run-tests,./cmd/e2e/browser)

test-install: $(test-programs) ## the .deb and `make install` of the last commit, on fresh hosts; needs root and Docker
	@$(call run-tests,./cmd/e2e/install)

test-arm64: $(test-programs) ## the program for linux/arm64; needs qemu-user
	@$(call run-tests,./cmd/e2e/arm64)

# The other targets use the host's restic, which on Debian 12 is the oldest that orch accepts.
# These are the newest, and Ubuntu 24.04's. `go install` refuses the latter, whose go.mod has a replace directive.
RESTIC ?= 0.20.0 0.16.4
bin/restic-%/restic:
	go mod download github.com/restic/restic@v$*
	go build -C "$$(go env GOMODCACHE)/github.com/restic/restic@v$*" -tags disable_grpc_modules -o '$(CURDIR)/$@' ./cmd/restic

# The other targets use a double of an S3 server, which checks no signature.
VERSITYGW ?= 1.8.0
versitygw := bin/versitygw-$(VERSITYGW)/versitygw
bin/versitygw-%/versitygw:
	GOBIN='$(CURDIR)/$(@D)' go install github.com/versity/versitygw/cmd/versitygw@v$*

test-restic: $(test-programs) $(RESTIC:%=bin/restic-%/restic) $(versitygw) ## the tests of backups for one machine, with each of RESTIC="0.20.0 0.16.4" and a real S3 server
	@for version in $(RESTIC); do ( \
		export PATH="$(CURDIR)/bin/restic-$$version:$$PATH" ORCH_TEST_VERSITYGW='$(CURDIR)/$(versitygw)'; restic version && \
		($(call run-tests,-count=1 ./internal/restic ./agent/backup/... ./engine/backup/cluster ./engine/backup/target \
			./engine/api/repository)) && \
		$(test-env) go test -vet=off -count=1 -run 'Script/backup|Script/restore|Backup|Restore|Recover' \
			./cmd/e2e/cli ./cmd/e2e/cluster \
	) || exit; done

test-unprivileged: ## the tests that start tasks, as a user who may only use Docker; needs root
	.ci/unprivileged

test-demo: $(test-programs) ## how the demo recovers from faults, with InfluxDB and Telegraf built from source
	@$(call run-tests,$(if $(RUN),,-run '$(demo-tests)') ./cmd/demo)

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

test-docker29: build ## what needs Docker, with Docker 29, which is built from its sources once; needs root and libseccomp-dev
	.ci/docker29

test-vm: build ## two Debian guests under QEMU: systemd, firewalls, kernel WireGuard, a reboot, a power cut; needs root
	.ci/vm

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

screenshots: build ## the pictures of the web UI in docs/, and those of all views in bin/screenshots; needs what test-browser needs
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
