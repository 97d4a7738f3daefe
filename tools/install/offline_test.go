package install

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestVendoredArchiveBuildsWithoutNetwork runs the commands of install.rst for that archive, and make
// install, in a network namespace without interfaces and with an empty module cache.
func TestVendoredArchiveBuildsWithoutNetwork(t *testing.T) {
	suite.Require(t, suite.Systems)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	clone := fetchSource(t, requirePackaging(t), cloneScript)
	version, download := in(t, clone, versionScript), t.TempDir()
	in(t, clone, "tools/install/package/sources.sh", download, version)

	// The nfpm that make has built for the clone serves as the installed one.
	nfpm := regexp.MustCompile(`(?m)^NFPM := (.*)$`).FindStringSubmatch(read(t, "../../Makefile"))[1]
	in(t, clone, "make", "-s", nfpm)
	path := filepath.Join(clone, filepath.Dir(nfpm)) + ":" + os.Getenv("PATH")

	installed, modules := t.TempDir(), t.TempDir()
	script := readPrintedCommands(t, "-vendored.tar.gz") + `make install DESTDIR="$1"`
	in(t, download, "unshare", "--net", "env", "PATH="+path, "GOMODCACHE="+modules, "MAKEFLAGS=", "bash", "-ec", script, "bash", installed)

	source, unpacked := filepath.Join(download, "rolekey-"+version), t.TempDir()
	in(t, source, "sh", "-c", `dpkg-deb -x bin/packages/rolekey_*.deb "$0"`, unpacked)
	checkInstalledVersion(t, installed, version)
	checkInstalledVersion(t, unpacked, version)
	if got := read(t, filepath.Join(unpacked, "usr/share/doc/rolekey/copyright")); !strings.Contains(got, "github.com/hashicorp/memberlist v") {
		t.Errorf("the package lacks the modules' licences:\n%s", got)
	}
}
