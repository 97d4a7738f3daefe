# Rolekey. `make` builds; `make demo` shows it at work; `make test` proves it, and
# `make test-all`, which CI runs, the rest.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := build
.DELETE_ON_ERROR:
# Targets share their stage, and Go uses all processors anyway.
.NOTPARALLEL:

PROGRAMS := rolekey devcluster
# The program rolekey answers to these names, too. Ganeti has those of the commands.
DAEMONS := noded masterd
COMMANDS := gnt-cluster gnt-node gnt-job

GO ?= go
# Of the programs, the manuals and the packages. It comes from internal/buildinfo/VERSION.
override VERSION := $(or $(VERSION),$(shell tools/install/package/version.sh),$(error the version of this source is unknown))
LINK := -s -w -X rolekey/internal/buildinfo.version=$(VERSION)
# It builds the programs, and honours GOFLAGS, LDFLAGS and CGO_ENABLED.
GOBUILD := tools/install/gobuild.sh
# Tools and tests compile as the programs do by default, because Go then compiles each library once.
ALIKE := env CGO_ENABLED=0 GOFLAGS='-buildvcs=false -trimpath'
BUILD := $(ALIKE) $(GO) build

# The race detector needs cgo, and that a C compiler.
RACE := $(shell command -v gcc >/dev/null 2>&1 && [ "$$($(GO) env CGO_ENABLED)" = 1 ] && echo -race)
# To save time, the race detector does not check these libraries, which only compute. Its checks of
# unsafe pointers are off, too: the product's own packages do not import unsafe.
ARITHMETIC := $(addprefix crypto/internal/fips140/,edwards25519/... nistec/... bigmod mlkem) \
	$(addprefix golang.org/x/crypto/,blowfish scrypt argon2) encoding/base64
RACEFLAGS = $(if $(RACE),$(RACE) -gcflags=all=-d=checkptr=0 $(ARITHMETIC:%=-gcflags=%=-race=false))
# The last folder has what fetch-sshd unpacked because the system lacks it.
export PATH := $(PATH):$(CURDIR)/.cache/openssh/usr/bin
SSHD = ROLEKEY_SSHD="$$(tools/install/fetch-sshd.sh)"; export ROLEKEY_SSHD
# The tests that use Ganeti's client run where there is no network to fetch it by.
GANETI = tools/install/fetch-ganeti-client.sh >/dev/null || true

# These go without the race detector. The first are pure and start no goroutines, or test scripts and
# texts. In the others, virtual time with thousands of goroutines now and then breaks the detector's
# own runtime ("ThreadSanitizer: CHECK failed").
UNRACED := internal/input/recipients masterd/state masterd/roles $(addprefix masterd/internal/,access losses restarts rotation) \
	tests/docs tests/floors tools/install candmap/gossip tests/chaos tests/scale tests/vcluster \
	tools/internal/ganeti/release tools/internal/ganeti/rolesync
# These run clusters of real daemons, which are built without the race detector. The packages that
# take longest come first.
REAL := $(addprefix tests/,e2e ansible faults ganeti upgrade packages services moves runbooks check firststeps statuspage machines) tools/devcluster tools/rolekey
# make test leaves out what runs clusters, real or in virtual time.
CLUSTERS := internal/testing/lab $(filter-out tests/upgrade tools/%,$(REAL)) tests/chaos tests/scale tests/vcluster
# It leaves out these slow tests, too; the list at the end of a run shows candidates. They do the
# same very often, so test-all runs them without the race detector.
SLOW := ^(TestRealSSHKeys|TestG7.*SurvivesItsMaster|TestTrust(NobodyAnswers|WithNothingLeft|RenewedCertificates)|TestG7.*MasterDiesAtAnyPoint|TestRollWaitsForNobody|TestG4RevocationFitsEveryState|TestG4RevocationPassesEveryRenewal|TestImportedUsers|TestMinorityCannotMislead|TestG3NoForgeryIsAccepted|TestRotationsCutNobodyOffAndEnd|TestAdminLimits|TestG7RenewalMasterDies|TestRenewalGoesBack|TestFailureAtEveryCall|TestG6LockCrashes|TestLogStoreModel)$$
SLOWIN := ./candmap $(addprefix ./masterd/,consensus internal/rotator jobs vault) ./noded ./sshkeys ./tools/cli ./tools/internal/ganeti/adopt
# Function of such lists: the packages, or with -v all others. tests/systems and tests/kubernetes have
# targets of their own.
unexport ROLEKEY_SYSTEMS
packages = $(shell $(GO) list ./... | grep -v -e /tests/systems -e /tests/kubernetes | grep $(2) $(1:%=-e /%$$))
TESTS ?= $(call packages,$(CLUSTERS),-v)
# What make test runs with a cluster: one is founded, nodes join and change their
# roles, and those without a role try every way in.
STORY ?= ^(TestFoundAndJoin|TestNodeCommands|TestMachinesFollowRoles|TestW.*)$$
TESTFLAGS ?=
FUZZTIME ?= 10s
# Property tests try the same cases in each run, except in make fuzz. 0 is a random seed.
export RAPID_SEED ?= 1

GOFUMPT_VERSION := v0.12.0
STATICCHECK_VERSION := v0.8.2
APIDIFF_VERSION := v0.0.0-20261211212107-2c960c75c82f
NFPM_VERSION := v2.46.3
APIDIFF := .cache/bin/apidiff-$(APIDIFF_VERSION)
LINTERS := .cache/bin/gofumpt-$(GOFUMPT_VERSION) .cache/bin/staticcheck-$(STATICCHECK_VERSION)

# It builds the packages.
NFPM := .cache/bin/nfpm-$(NFPM_VERSION)

UNITS := rolekey-noded.service rolekey-masterd.service rolekey-verify.service rolekey-verify.timer rolekey-tpm.socket rolekey-tpm@.service \
	rolekey-ganeti.service rolekey-ganeti.timer rolekey-ganeti.path

PREFIX ?= /usr
SYSCONFDIR ?= /etc
UNITDIR ?= $(PREFIX)/lib/systemd/system
DOCDIR ?= $(PREFIX)/share/doc/rolekey
DESTDIR ?=

# Tests with real daemons run bin/lab/rolekey, whose short time limits are longer by this much.
LAB_SLACK := 3s

# An installation needs no more than these.
.PHONY: programs
programs:
	$(GOBUILD) '$(LINK)' -o bin/ $(PROGRAMS:%=./tools/%)
	@for name in $(DAEMONS) $(COMMANDS); do ln -sfn rolekey bin/$$name; done

.PHONY: build
build: programs ## Build all programs into bin/, static.
	@mkdir -p bin/lab
	@$(GOBUILD) '$(LINK) -X rolekey/internal/slack.linked=$(LAB_SLACK)' -o bin/lab/ ./tools/rolekey
	@for name in $(DAEMONS) $(COMMANDS); do ln -sfn rolekey bin/lab/$$name; done
	@ln -sfn ../devcluster bin/lab/devcluster

# Tests wait more than they compute, so many run at the same time. make lint vets. Nobody debugs
# these programs, and without the tables for that they are linked in half the time.
GOTEST = $(GO) test -json -vet=off -buildvcs=false -ldflags=-w -count=1 -timeout 25m -parallel 4
# It builds as `make build` does, which saves compiling the libraries twice.
PLAIN = env CGO_ENABLED=0 $(GOTEST) -trimpath $(TESTFLAGS)
# What needs the processors collects less garbage, and is nice to other work.
NICE := nice env GOGC=400 GORACE=atexit_sleep_ms=50
# Virtual time passes however slow the machine is, so these clusters take what the others leave.
# Each does one thing after the other, so their tests run in two halves side by side, with one
# thread each: waking a second one costs more than it gains.
LAST = nice -n 19 env GOGC=1000 GOMEMLIMIT=3GiB GOMAXPROCS=1 GODEBUG=gcshrinkstackoff=1 $(PLAIN) -timeout 1h
HALF := ^TestG7
# Real daemons have time limits, so their tests never run beside others. $(call alone,COMMANDS) and
# $(call together,COMMANDS) are streams of results for testsum; a lock makes the two kinds take turns.
stream = <({ flock $(1) 9; { $(2); } 9<&-; } 9<bin/lab)
alone = $(call stream,--exclusive,$(1))
together = $(call stream,--shared,$(1))
REALTESTS = $(PLAIN) -timeout 45m -p 3 $(REAL:%=./%)

.PHONY: test
test: build .cache/bin/testsum ## Run the tests that find most faults, in minutes; ends with the line N passed, N failed.
	@$(GANETI); $(SSHD); set -x; .cache/bin/testsum \
	$(call together,$(NICE) $(PLAIN) -p 3 -short -skip '$(SLOW)' $(TESTS)) $(call alone,$(PLAIN) -run '$(STORY)' ./tests/e2e)

.PHONY: test-all
test-all: build .cache/bin/testsum ## Run all tests, most with the race detector; CI does.
	@$(GANETI); $(SSHD); set -x; .cache/bin/testsum \
	$(call alone,$(REALTESTS)) \
	$(call together,$(NICE) $(GOTEST) -trimpath $(RACEFLAGS) $(TESTFLAGS) -skip '$(SLOW)' $(call packages,$(UNRACED) $(REAL),-v) || true; \
	$(NICE) $(PLAIN) -run '$(SLOW)' $(SLOWIN) || true; $(NICE) $(PLAIN) $(call packages,$(filter-out tests/vcluster,$(UNRACED)))) \
	$(call together,$(LAST) -run '$(HALF)' ./tests/vcluster) $(call together,$(LAST) -skip '$(HALF)' ./tests/vcluster)

.PHONY: test-real
test-real: build .cache/bin/testsum ## Run the part of test-all that has clusters of real daemons.
	@$(GANETI); $(SSHD); set -x; $(REALTESTS) | .cache/bin/testsum

# It runs alone: beside other tests, its clusters would take many times as long.
.PHONY: test-kubernetes
test-kubernetes: .cache/bin/testsum ## As root, follow docs/kubernetes.rst with real etcd and Kubernetes; CI does.
	@[ "$$(id -u)" = 0 ] || { echo "only root can start the machines"; exit 1; }
	@$(MAKE) -s deb
	$(PLAIN) ./tests/kubernetes | tee >(sed -un 's/.*: figure: \(.*\)\\n".*/\1/p' >&2) | .cache/bin/testsum

# Each program that test-systems needs, with Debian's package.
SYSTEM_TOOLS := mmdebstrap:mmdebstrap systemd-nspawn:systemd-container ip:iproute2 nsenter:util-linux ssh:openssh-client \
	sphinx-build:python3-sphinx qemu-system-x86_64:qemu-system-x86 swtpm:swtpm mke2fs:e2fsprogs
SYSTEMS = ROLEKEY_SYSTEMS=1 $(PLAIN) -timeout 3h -p 1

.PHONY: test-systems
test-systems: .cache/bin/testsum ## As root, run the tests on older, upgraded and emulated systems, which CI leaves out.
	@$(SSHD); { \
	[ "$$(id -u)" = 0 ] || { echo "only root can start the systems"; exit 1; }; \
	tools/install/need.sh $(SYSTEM_TOOLS); "$(MAKE_COMMAND)" -s deb deb-client; .cache/bin/testsum \
	<($(SYSTEMS) -run /debian11 ./tests/firststeps ./tests/packages || true; $(SYSTEMS) -run NoneIsProved ./tests/packages || true; \
	$(SYSTEMS) -run ReleaseIsReproducible ./tools/install || true; $(SYSTEMS) ./tests/systems/... ./tests/ganeti); \
	} | tools/install/noskips.sh

.PHONY: cross
cross: ## Check that the program builds for 32-bit ARM.
	GOARCH=arm $(BUILD) -o /dev/null ./tools/rolekey

.PHONY: demo
demo: build ## Start a cluster on this machine and show what Rolekey promises.
	@$(SSHD); $(ALIKE) $(GO) run ./tests/demo

.PHONY: e2e
e2e: build .cache/bin/testsum ## Run the end-to-end tests alone.
	@$(GANETI); $(SSHD); set -x; $(GO) test -json -buildvcs=false -count=1 -timeout 25m $(TESTFLAGS) $(filter rolekey/tests/%,$(call packages,none,-v)) | .cache/bin/testsum

.PHONY: bench
bench: build deb ## Measure speed and memory, also beside Ganeti and Ansible; PARTS=removal,roles selects parts.
	@$(SSHD); $(ALIKE) $(GO) run ./tests/bench -only '$(PARTS)'

SIZES ?= 100 200 1000 2000 4000
RENEWALS ?= 100 1000
RUNNERS := TestVirtual TestMachines TestRemovalsVirtual TestRemovalsMachines TestRemovalsSystemd TestScopesVirtual TestScopesMachines
# A wrong value for one of the next three targets ends make before it builds anything.
ifneq ($(filter chaos scale soak,$(MAKECMDGOALS)),)
nodigits = $(subst 0,,$(subst 1,,$(subst 2,,$(subst 3,,$(subst 4,,$(subst 5,,$(subst 6,,$(subst 7,,$(subst 8,,$(subst 9,,$1))))))))))
number = $(if $(call nodigits,$2)$(filter 0%,$2)$(word 2,$2),$(error $1=$2: want a whole number above 0))
$(call number,SECONDS,$(SECONDS))$(call number,SEED,$(SEED))$(foreach size,$(SIZES),$(call number,SIZES,$(size)))
$(foreach size,$(RENEWALS),$(call number,RENEWALS,$(size)))
$(if $(filter-out $(RUNNERS),$(ONLY))$(word 2,$(ONLY)),$(error ONLY=$(ONLY): want one of $(RUNNERS)))
endif

# Without ONLY, each runner runs for a seventh of the time.
.PHONY: chaos
chaos: build deb ## Run random commands and faults for SECONDS, or those of one SEED.
	@$(SSHD); export ROLEKEY_CHAOS_SECONDS=$$(($(or $(SECONDS),600)$(if $(ONLY),,/7))) ROLEKEY_CHAOS_SEED=$(SEED); \
	$(ALIKE) $(GO) test -count=1 -timeout 0 -v -run '$(or $(ONLY),^Test(Removals|Scopes)?(Virtual|Machines|Systemd))' ./tests/chaos

.PHONY: chaos-release
chaos-release: deb ## As root, check that the judge of make chaos catches the known faults of releases 0.2.0 and 0.3.0.
	@$(SSHD); ROLEKEY_CHAOS_RELEASE=0.2.0 $(ALIKE) $(GO) test -count=1 -timeout 30m -v -run TestReleaseIsCaught ./tests/chaos

.PHONY: scale
scale: ## Measure clusters of SIZES and renewals of RENEWALS nodes in virtual time, for tests/scale/README.rst.
	ROLEKEY_SCALE='$(SIZES)' ROLEKEY_SCALE_RENEWAL='$(RENEWALS)' ROLEKEY_SCALE_FILE=results.json $(GO) test -buildvcs=false -count=1 -timeout 3h -run TestMeasure -v ./tests/scale
	$(GO) run -buildvcs=false ./tools/curves tests/scale/results.json tests/scale

.PHONY: soak
soak: build ## Change a role a second for SECONDS in a real cluster, and fail if its daemons grow.
	@$(SSHD); $(GO) run -buildvcs=false ./tests/soak -seconds $(or $(SECONDS),3600)

.PHONY: fuzz
fuzz: ## Run every fuzz target for FUZZTIME, and the property tests with new cases.
	@tools/install/fuzz.sh $(FUZZTIME)

.PHONY: lint
lint: $(LINTERS) ## Check vet, staticcheck, formatting and shell scripts.
	$(ALIKE) $(GO) vet ./...
	$(ALIKE) .cache/bin/staticcheck ./...
	@bad="$$(git ls-files -co --exclude-standard '*.go' | xargs -d '\n' .cache/bin/gofumpt -l)"; \
	if [ -n "$$bad" ]; then echo "run .cache/bin/gofumpt -w on:"; echo "$$bad"; exit 1; fi
	@for f in tools/install/{,package/}*.sh tests/machines/*.sh .ci/run; do bash -n "$$f"; done

.cache/bin/gofumpt-$(GOFUMPT_VERSION):
	$(ALIKE) GOBIN=$(CURDIR)/.cache/bin $(GO) install mvdan.cc/gofumpt@$(GOFUMPT_VERSION)
	@touch $@

.cache/bin/staticcheck-$(STATICCHECK_VERSION):
	$(ALIKE) GOBIN=$(CURDIR)/.cache/bin $(GO) install honnef.co/go/tools/cmd/staticcheck@$(STATICCHECK_VERSION)
	@touch $@

.PHONY: api
api: $(APIDIFF) ## Check that code written for the Go API of any release still compiles.
	@tools/install/apidiff.sh $(APIDIFF)

$(APIDIFF):
	$(ALIKE) GOBIN=$(CURDIR)/.cache/bin $(GO) install golang.org/x/exp/cmd/apidiff@$(APIDIFF_VERSION)
	@mv .cache/bin/apidiff $@

$(NFPM):
	$(ALIKE) GOARCH= GOBIN=$(CURDIR)/.cache/bin $(GO) install github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_VERSION)
	@mv .cache/bin/nfpm $@

.PHONY: .cache/bin/testsum
.cache/bin/testsum:
	@mkdir -p $(@D)
	@$(BUILD) -o $@ ./tools/testsum

.PHONY: reference
reference: ## Generate man/ and docs/reference/ from the code.
	$(ALIKE) $(GO) run ./tools/refgen

# With an empty value, packages and installations have no HTML manual.
SPHINX ?= sphinx-build
SITECACHE := .cache/site
# Whether the stage gets the HTML manual. make install does without it where Sphinx is missing.
SITE = $(shell command -v '$(SPHINX)')

.PHONY: docs
docs: ## Build the manual in bin/html with Sphinx; a warning or a broken link is an error.
	@tools/install/site.sh --strict '$(SPHINX)' $(SITECACHE) bin/html
	@echo bin/html/index.html

# All files of an installation are put together here first, and those of a package.
STAGE := bin/stage

.PHONY: stage
stage: programs
	@rm -rf $(STAGE)
	install -d $(foreach d,$(PREFIX)/sbin $(SYSCONFDIR)/rolekey $(UNITDIR) $(PREFIX)/lib/sysusers.d $(PREFIX)/lib/tmpfiles.d $(SYSCONFDIR)/logrotate.d,"$(STAGE)$(d)")
	install -m 755 bin/rolekey "$(STAGE)$(PREFIX)/sbin/"
	for name in $(DAEMONS) $(COMMANDS); do ln -s rolekey "$(STAGE)$(PREFIX)/sbin/$$name"; done
	install -m 644 $(UNITS:%=tools/install/%) "$(STAGE)$(UNITDIR)/"
	sed -i 's|@SBINDIR@|$(PREFIX)/sbin|' $(UNITS:%="$(STAGE)$(UNITDIR)/%")
	install -m 644 tools/install/sysusers.conf "$(STAGE)$(PREFIX)/lib/sysusers.d/rolekey.conf"
	install -m 644 tools/install/tmpfiles.conf "$(STAGE)$(PREFIX)/lib/tmpfiles.d/rolekey.conf"
	install -m 644 $(DAEMONS:%=tools/install/%.toml) "$(STAGE)$(SYSCONFDIR)/rolekey/"
	install -D -m 644 tools/install/rolekey.cil "$(STAGE)$(PREFIX)/share/selinux/packages/rolekey.cil"
	install -m 644 tools/install/logrotate.conf "$(STAGE)$(SYSCONFDIR)/logrotate.d/rolekey"
	tools/install/pages.sh "$(STAGE)$(DOCDIR)"
	$(if $(SITE),tools/install/site.sh '$(SPHINX)' $(SITECACHE) "$(STAGE)$(DOCDIR)/html")
	cd tools/ansible && find rolekey -type f -exec install -D -m 644 {} "$(abspath $(STAGE))$(PREFIX)/share/ansible/roles/{}" \;
	tools/install/manpages.sh man "$(STAGE)$(PREFIX)/share/man" '$(VERSION)'
	tools/install/completions.sh bin "$(STAGE)$(PREFIX)/share" rolekey $(COMMANDS)

.PHONY: install
install: stage ## Install below DESTDIR; PREFIX is /usr. Files of other programs stay.
	@tools/install/place.sh $(STAGE) "$(DESTDIR)" "$(PREFIX)" "$(SYSCONFDIR)"
	@rm -rf $(STAGE)

# The stage is made with programs for this machine, because they print their completions.
PACKAGING := bin/packaging
# Function of the value for SPHINX.
stage_package = $(MAKE) -s stage VERSION='$(VERSION)' STAGE=$(PACKAGING)/stage SPHINX='$(1)' SITE='$(1)' GOARCH= \
	PREFIX=/usr SYSCONFDIR=/etc UNITDIR=/usr/lib/systemd/system DOCDIR=/usr/share/doc/rolekey >&2
# Function of the package's name, its format, the architecture and the directory for the result.
build_package = GOARCH=$(3) $(GOBUILD) '$(LINK)' -o $(PACKAGING)/$(3)/rolekey ./tools/rolekey; \
	tools/install/package/build.sh $(1) $(2) $(PACKAGING) $(3) $(NFPM) '$(VERSION)' $(4)

.PHONY: deb rpm deb-client rpm-client
deb: $(NFPM) ## Build the Debian package in bin/packages, for GOARCH.
rpm: $(NFPM) ## Build the RPM package there.
deb-client: $(NFPM) ## Build the Debian package for workstations there.
rpm-client: $(NFPM) ## Build the RPM package for workstations there.
deb rpm deb-client rpm-client:
	@$(call stage_package,$(if $(findstring -client,$@),,$(SPHINX)))
	@arch=$$($(GO) env GOARCH); $(call build_package,rolekey$(findstring -client,$@),$(@:-client=),$$arch,bin/packages)

.PHONY: lintian
lintian: deb deb-client ## Build the Debian packages, and fail if lintian warns of anything.
	lintian --fail-on error,warning bin/packages/rolekey{,-client}_'$(VERSION)'_"$$($(GO) env GOARCH)".deb

ARCHES := amd64 arm64

.PHONY: release
release: committed docs $(NFPM) ## Build all packages for ARCHES, the source archive and checksums in bin/release.
	@rm -rf bin/release
	@$(call stage_package,$(SPHINX))
	@for arch in $(ARCHES); do for name in rolekey rolekey-client; do for format in deb rpm; do \
	$(call build_package,$$name,$$format,$$arch,bin/release); done; done; done
	@tools/install/package/release.sh bin/release '$(VERSION)' $(ARCHES:%=$(PACKAGING)/%/rolekey)

.PHONY: committed
committed:
	@[ -e .git ] && [ -z "$$(git status --porcelain)" ] || \
	{ echo "A release needs a git clone without uncommitted changes, so that its packages match its source archive." >&2; exit 1; }

.PHONY: uninstall
uninstall: ## Remove what make install installed; configuration, keys and logs stay.
	@tools/install/remove.sh "$(DESTDIR)" "$(PREFIX)"

.PHONY: clean
clean: ## Remove what was built and fetched.
	rm -rf bin .cache

.PHONY: help
help: ## Show this list.
	@sed -n 's/^\([a-z0-9-]*\):.*## /\1\t/p' Makefile | expand -t 17
