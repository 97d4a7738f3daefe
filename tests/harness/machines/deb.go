package machines

import (
	"os"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

// Deb builds the Debian package from the source tree, and returns its path.
func Deb(t testing.TB) string {
	t.Helper()
	return buildDeb(t, "rolekey")
}

// ClientDeb is Deb for the package for workstations.
func ClientDeb(t testing.TB) string {
	t.Helper()
	return buildDeb(t, "rolekey-client")
}

func buildDeb(t testing.TB, name string) string {
	t.Helper()
	need(t)
	suite.RequirePrograms(t, "rst2man", "sphinx-build")
	files, err := filepath.Glob(filepath.Join(checkout.Packages.MustBuild(t), "packages", name+"_*.deb"))
	if err != nil || len(files) != 1 {
		t.Fatalf("want one package %s: %q, %v", name, files, err)
	}
	return files[0]
}

// ReplaceProgram puts the program in the folder bin in the place of the package's, and restarts both daemons.
func (m *Machine) ReplaceProgram(t testing.TB, bin string) {
	t.Helper()
	program, err := os.ReadFile(filepath.Join(bin, "rolekey"))
	if err != nil {
		t.Fatal(err)
	}
	m.Write(t, "/usr/sbin/rolekey", string(program), 0o755)
	m.Must(t, "systemctl restart rolekey-noded rolekey-masterd")
}

// Install copies a package to the machine, as /root/rolekey.deb, and installs it. It returns what
// that printed.
func (m *Machine) Install(t testing.TB, deb string) string {
	t.Helper()
	content, err := os.ReadFile(deb)
	if err != nil {
		t.Fatal(err)
	}
	m.Write(t, "/root/rolekey.deb", string(content), 0o644)
	return m.Must(t, "apt-get install -qq ./rolekey.deb 2>&1")
}
