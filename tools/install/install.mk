# The part of the Makefile that installs Rolekey and builds its packages.

PREFIX ?= /usr
SYSCONFDIR ?= /etc
UNITDIR ?= $(PREFIX)/lib/systemd/system
DOCDIR ?= $(PREFIX)/share/doc/rolekey
DESTDIR ?=

UNITS := rolekey-noded.service rolekey-masterd.service rolekey-verify.service rolekey-verify.timer rolekey-tpm.socket rolekey-tpm@.service \
	rolekey-ganeti.service rolekey-ganeti.timer rolekey-ganeti.path

# Whether the stage gets the HTML manual. make install does without it where Sphinx is missing.
SITE = $(shell command -v '$(SPHINX)')

##@ Install and package

# All files of an installation are put together here first, and those of a package.
STAGE := $(BIN)/stage

.PHONY: stage
stage: programs
	@rm -rf $(STAGE)
	install -d $(foreach d,$(PREFIX)/sbin $(SYSCONFDIR)/rolekey $(UNITDIR) $(PREFIX)/lib/sysusers.d $(PREFIX)/lib/tmpfiles.d $(SYSCONFDIR)/logrotate.d,"$(STAGE)$(d)")
	install -m 755 $(BIN)/rolekey "$(STAGE)$(PREFIX)/sbin/"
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
	tools/install/completions.sh $(BIN) "$(STAGE)$(PREFIX)/share" rolekey $(COMMANDS)

.PHONY: install
install: stage ## Install below DESTDIR; PREFIX is /usr. Files of other programs stay.
	@tools/install/place.sh $(STAGE) "$(DESTDIR)" "$(PREFIX)" "$(SYSCONFDIR)"
	@rm -rf $(STAGE)

# The stage is made with programs for this machine, because they print their completions.
PACKAGING := $(BIN)/packaging
# Function of the value for SPHINX.
stage_package = $(MAKE) -s stage VERSION='$(VERSION)' STAGE=$(PACKAGING)/stage SPHINX='$(1)' SITE='$(1)' GOARCH= \
	PREFIX=/usr SYSCONFDIR=/etc UNITDIR=/usr/lib/systemd/system DOCDIR=/usr/share/doc/rolekey >&2
# Function of the package's name, its format, the architecture and the directory for the result.
build_package = GOARCH=$(3) $(GOBUILD) '$(LINK)' -o $(PACKAGING)/$(3)/rolekey ./tools/rolekey; \
	tools/install/package/build.sh $(1) $(2) $(PACKAGING) $(3) '$(NFPM)' '$(VERSION)' $(4)

# The name and address that the packages give as their maintainer.
export MAINTAINER = Rolekey maintainers <maintainers@rolekey.example>
# Make downloads and builds nfpm, unless NFPM names an installed program.
OWN_NFPM := $(filter .cache/tools/%,$(NFPM))

.PHONY: deb rpm deb-client rpm-client
deb: $(OWN_NFPM) ## Build the Debian package in bin/packages, for GOARCH; NFPM=nfpm uses an installed nfpm.
rpm: $(OWN_NFPM) ## Build the RPM package there.
deb-client: $(OWN_NFPM) ## Build the Debian package for workstations there.
rpm-client: $(OWN_NFPM) ## Build the RPM package for workstations there.
deb rpm deb-client rpm-client: maintainer
	@$(call stage_package,$(if $(findstring -client,$@),,$(SPHINX)))
	@arch=$$($(GO) env GOARCH); $(call build_package,rolekey$(findstring -client,$@),$(@:-client=),$$arch,$(BIN)/packages)

.PHONY: lintian
lintian: deb deb-client ## Build the Debian packages, and fail if lintian warns of anything.
	lintian --fail-on error,warning $(BIN)/packages/rolekey{,-client}_'$(VERSION)'_"$$($(GO) env GOARCH)".deb

ARCHES := amd64 arm64

# Function of the architecture and the directory for the result.
build_macos = GOOS=darwin GOARCH=$(1) CGO_ENABLED=0 $(GOBUILD) '$(LINK)' -o $(PACKAGING)/macos-$(1)/rolekey ./tools/rolekey; \
	tools/install/package/macos.sh $(PACKAGING)/macos-$(1) $(1) '$(VERSION)' $(2) $(COMMANDS)

.PHONY: macos-client
macos-client: ## Build the archives of the client for macOS in bin/packages, for ARCHES.
	@for arch in $(ARCHES); do $(call build_macos,$$arch,$(BIN)/packages); done

# The file with the SSH key that signs the release. Only make's command line sets it, because a variable
# of this name in the environment may be meant for something else.
export SIGNING_KEY =

.PHONY: release
release: committed signing-key maintainer docs $(OWN_NFPM) ## Build all packages and source archives in bin/release; SIGNING_KEY=FILE signs their checksums.
	@rm -rf bin/release
	@$(call stage_package,$(SPHINX))
	@for arch in $(ARCHES); do for name in rolekey rolekey-client; do for format in deb rpm; do \
	$(call build_package,$$name,$$format,$$arch,bin/release); done; done; done
	@for arch in $(ARCHES); do $(call build_macos,$$arch,bin/release); done
	@tools/install/package/sources.sh bin/release '$(VERSION)'
	@tools/install/package/modules.sh $(ARCHES:%=$(PACKAGING)/%/rolekey) $(ARCHES:%=$(PACKAGING)/macos-%/rolekey) >bin/release/modules.txt
	@tools/install/package/sign.sh bin/release "$$SIGNING_KEY"

.PHONY: committed
committed:
	@[ -e .git ] && [ -z "$$(git status --porcelain)" ] || \
	{ echo "A release needs a git clone without uncommitted changes, so that its packages match its source archive." >&2; exit 1; }

# A wrong path is reported before the build, which takes minutes. The message does not repeat the value,
# which may be the key itself.
.PHONY: signing-key
signing-key:
	@[ -z "$$SIGNING_KEY" ] || { [ -f "$$SIGNING_KEY" ] && [ -r "$$SIGNING_KEY" ]; } || \
	{ echo "SIGNING_KEY is not a readable file. Give the path of an SSH key." >&2; exit 1; }

# A wrong MAINTAINER is also reported before the build.
.PHONY: maintainer
maintainer:
	@tools/install/package/checkmaintainer.sh

.PHONY: uninstall
uninstall: ## Remove what make install installed; configuration, keys and logs stay.
	@tools/install/remove.sh "$(DESTDIR)" "$(PREFIX)"
