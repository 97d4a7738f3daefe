# `make` builds Rolekey, `make demo` shows it at work, and `make test` tests it.
# `make help` lists all targets.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := build
.DELETE_ON_ERROR:
# Targets share directories, and Go uses all processors anyway.
.NOTPARALLEL:

GO ?= go
# Tools compile with the same settings as the programs, so that Go compiles each library once.
GOSETTINGS := CGO_ENABLED=0 GOFLAGS='-buildvcs=false -trimpath'
# For commands that only compile or analyze: more memory, and less processor time.
LESSGC := GOGC=400

# Tools of other projects. The rule at the end of this file builds them when they are needed.
DEADCODE := .cache/tools/golang.org/x/tools/cmd/deadcode@v0.54.0/deadcode
GOFUMPT := .cache/tools/mvdan.cc/gofumpt@v0.12.0/gofumpt
GOVULNCHECK := .cache/tools/golang.org/x/vuln/cmd/govulncheck@v1.11.0/govulncheck
NFPM := .cache/tools/github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1/nfpm
STATICCHECK := .cache/tools/honnef.co/go/tools/cmd/staticcheck@v0.8.2/staticcheck

##@ Build

BIN := bin
PROGRAMS := rolekey devcluster
# These are links to the program rolekey.
DAEMONS := noded masterd
COMMANDS := gnt-cluster gnt-node gnt-job

# The version of programs, manuals and packages. It comes from internal/buildinfo/VERSION.
override VERSION := $(or $(VERSION),$(shell tools/install/package/version.sh),$(error the version of this source is unknown))
LINK := -s -w -X rolekey/internal/buildinfo.version=$(VERSION)
# go build, with a packager's GOFLAGS, LDFLAGS and CGO_ENABLED.
GOBUILD := tools/install/gobuild.sh

.PHONY: build programs demo clean help
build: programs ## Build all programs into bin/, static.

programs:
	$(GOBUILD) '$(LINK)' -o $(BIN)/ $(PROGRAMS:%=./tools/%)
	@for name in $(DAEMONS) $(COMMANDS); do ln -sfn rolekey $(BIN)/$$name; done

demo: build ## Start a cluster on this machine and show what Rolekey promises.
	@$(GOSETTINGS) $(GO) run ./tests/demo

clean: ## Remove what was built and fetched.
	rm -rf bin .cache

help: ## Show this list.
	@sed -n 's/^##@ /\n/p; s/^\([a-z0-9-]*\):.*## /  \1\t/p' $(MAKEFILE_LIST) | expand -t 18

##@ Test (TESTS=./noded selects packages, and TESTFLAGS='-run X' goes to go test)

# Each test names its own suite, and builds the programs that it runs; see tests/README.rst.
TESTS ?= ./...
TESTSUM := .cache/bin/testsum
FUZZTIME ?= 10s
BASE ?= HEAD
SUITE ?= quick

.PHONY: test test-changed test-all test-systems test-tools fuzz $(TESTSUM)
test: $(TESTSUM) ## Run the quick tests, which include a real cluster.
	@$(TESTSUM) quick $(TESTS) $(TESTFLAGS)

test-changed: lint $(TESTSUM) ## Run lint, and the SUITE (quick) of the packages that differ from BASE (HEAD) and their importers.
	@$(TESTSUM) changed '$(BASE)' '$(SUITE)' $(TESTFLAGS)

test-all: $(TESTSUM) ## Run the slow tests, too, and use the race detector, as CI does.
	@$(TESTSUM) slow $(TESTS) $(TESTFLAGS)

test-systems: $(TESTSUM) ## As root, also run what takes too long for CI. It takes hours, and resumes an earlier run.
	@tools/install/testtools.sh systems
	$(if $(filter ./...,$(TESTS)),@$(MAKE) -s cross lintian)
	@ROLEKEY_SKIPS=.ci/skips $(TESTSUM) systems $(TESTS) $(TESTFLAGS)

test-tools: ## As root on Debian, install the programs that test-all needs.
	@tools/install/testtools.sh

fuzz: ## Run every fuzz target for FUZZTIME, and the property tests with new cases.
	@tools/install/fuzz.sh $(FUZZTIME)

$(TESTSUM):
	@$(GOSETTINGS) $(GO) build -o $@ ./tests/testsum

##@ Check

.PHONY: lint vulncheck cross
lint: $(DEADCODE) $(GOFUMPT) $(STATICCHECK) ## Check vet, staticcheck, unreachable functions, formatting and shell scripts.
	$(GOSETTINGS) $(LESSGC) $(GO) vet ./...
	$(GOSETTINGS) $(LESSGC) $(STATICCHECK) ./...
	@bad="$$($(GOSETTINGS) $(DEADCODE) -test ./...)"; \
	if [ -n "$$bad" ]; then echo "neither a program nor a test reaches these functions:"; echo "$$bad"; exit 1; fi
	@bad="$$(git ls-files -co --exclude-standard '*.go' | xargs -d '\n' $(GOFUMPT) -l)"; \
	if [ -n "$$bad" ]; then echo "run $(GOFUMPT) -w on:"; echo "$$bad"; exit 1; fi
	@git ls-files '*.sh' .ci/run | xargs -n 1 bash -n

vulncheck: $(GOVULNCHECK) ## Look up known vulnerabilities of Go and the libraries; needs the internet.
	$(GOSETTINGS) $(GOVULNCHECK) ./tools/rolekey

cross: ## Check that the program builds for 32-bit ARM.
	$(GOSETTINGS) $(LESSGC) GOARCH=arm $(GO) build -o /dev/null ./tools/rolekey

##@ Measure and stress

SIZES ?= 100 200 1000 2000 4000
RENEWALS ?= 100 1000

.PHONY: bench chaos chaos-release scale soak sweep
bench: ## Measure speed and memory, also beside Ganeti and Ansible; PARTS=removal,roles selects parts.
	@$(GOSETTINGS) $(GO) run ./tests/bench -only '$(PARTS)'

chaos: ## Run random commands and faults for SECONDS, or those of one SEED; ONLY selects a runner.
	@$(GOSETTINGS) tests/chaos/run.sh '$(SECONDS)' '$(SEED)' '$(ONLY)'

chaos-release: ## As root, check that make chaos catches the known faults of releases 0.2.0, 0.3.0, 0.6.0, 0.7.0 and 0.10.0.
	@$(GOSETTINGS) ROLEKEY_CHAOS_RELEASE=0.2.0 $(GO) test -count=1 -timeout 45m -v -run TestReleaseIsCaught ./tests/chaos

sweep: ## Cause faults at every step of every operation in virtual time; PART=1/4 or '1/2 full' selects a part.
	$(GOSETTINGS) ROLEKEY_SWEEP='$(or $(PART),1/1)' $(GO) test -count=1 -timeout 6h -run TestG11Sweep -v ./tests/harness/vcluster

scale: ## Measure clusters of SIZES and renewals of RENEWALS nodes in virtual time.
	$(GOSETTINGS) ROLEKEY_SCALE='$(SIZES)' ROLEKEY_SCALE_RENEWAL='$(RENEWALS)' ROLEKEY_SCALE_FILE=results.json \
	$(GO) test -count=1 -timeout 3h -failfast -run TestMeasure -v ./tests/scale
	$(GOSETTINGS) $(GO) run ./tests/scale/curves tests/scale/results.json tests/scale

soak: ## Change a role a second for SECONDS in a real cluster, and fail if its daemons grow.
	@$(GOSETTINGS) $(GO) run ./tests/soak -seconds '$(or $(SECONDS),3600)'

##@ Document

# With an empty value, packages and installations have no HTML manual.
SPHINX ?= sphinx-build
SITECACHE := .cache/site

.PHONY: docs reference
docs: ## Build the manual in bin/html with Sphinx; a warning or a broken link is an error.
	@tools/install/site.sh --strict '$(SPHINX)' $(SITECACHE) bin/html
	@echo bin/html/index.html

reference: ## Generate man/ and docs/reference/ from the code.
	$(GOSETTINGS) $(GO) run ./tools/refgen

# make install, deb, rpm and release.
include tools/install/install.mk

# The directory of a tool names its package and version.
.cache/tools/%:
	$(GOSETTINGS) $(LESSGC) GOARCH= GOBIN='$(CURDIR)/$(@D)' $(GO) install $(*D)
