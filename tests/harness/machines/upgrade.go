package machines

import (
	"context"
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

//go:embed download.sh
var downloadScript string

// distUpgrade installs the packages of download.sh, which are its input.
const distUpgrade = `tar -x -C / && DEBIAN_FRONTEND=noninteractive apt-get dist-upgrade -q -y --no-download --no-install-recommends \
	-o Dpkg::Options::=--force-confold -o Dpkg::Options::=--force-confdef 2>&1 && apt-get clean`

// Upgrade takes a running machine from one release of Debian to the next with apt-get dist-upgrade.
// The packages are downloaded outside, because the machine has no way to the mirror. It does not
// reboot.
func (m *Machine) Upgrade(t testing.TB, from, to System) {
	t.Helper()
	base := from.Base(t)
	dir := cached(t, filepath.Base(base)+"-to-"+to.Suite, func(dir, mirror string) *exec.Cmd {
		return exec.Command("bash", "-c", downloadScript, "download", dir, base, to.Suite, mirror)
	})
	archive, err := os.ReadFile(filepath.Join(dir, "upgrade.tar"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*limit)
	defer cancel()
	if r, err := m.Run(ctx, distUpgrade, string(archive)); err != nil || r.Code != 0 {
		t.Fatalf("upgrade %s: exit code %d, %v\n%s%s", m.Name, r.Code, err, r.Stdout, r.Stderr)
	}
	m.Must(t, "grep -x VERSION_CODENAME="+to.Suite+" /etc/os-release")
}
