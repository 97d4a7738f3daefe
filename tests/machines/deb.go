package machines

import (
	"os"
	"path/filepath"
	"testing"

	"rolekey/tests/systems"
)

// Deb returns the Debian package that `make deb` built last.
func Deb(t testing.TB) string {
	t.Helper()
	return findNewestDeb(t, "rolekey", "deb")
}

// ClientDeb returns the Debian package that `make deb-client` built last.
func ClientDeb(t testing.TB) string {
	t.Helper()
	return findNewestDeb(t, "rolekey-client", "deb-client")
}

func findNewestDeb(t testing.TB, name, target string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(checkout(t), "bin", "packages", name+"_*.deb"))
	if err != nil {
		t.Fatal(err)
	}
	var newest os.FileInfo
	var path string
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && (newest == nil || info.ModTime().After(newest.ModTime())) {
			newest, path = info, file
		}
	}
	if newest == nil {
		systems.Missing(t, "make %s has not run", target)
	}
	return path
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
