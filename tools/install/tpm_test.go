package install

import (
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/seal/tpm"
)

// TestTPMUnits: the units fit the program, and a TPM that refuses does not keep masterd from starting.
func TestTPMUnits(t *testing.T) {
	for unit, lines := range map[string][]string{
		tpm.SocketUnit:         {"ListenStream=" + tpm.SocketPath(paths.Layout{}), "SocketUser=rolekey", "SocketMode=0600", "Accept=yes"},
		"rolekey-tpm@.service": {"Type=oneshot", "StandardInput=socket", "ReadWritePaths=-/etc/credstore.encrypted"},
	} {
		for _, line := range lines {
			if !strings.Contains(read(t, unit), "\n"+line+"\n") {
				t.Errorf("%s lacks %s", unit, line)
			}
		}
	}
	masterd := read(t, "rolekey-masterd.service")
	if strings.Contains(masterd, "\nLoadCredential") || strings.Count(masterd, " "+tpm.SocketUnit+"\n") != 2 {
		t.Errorf("masterd loads the credential, or does not want %s before it", tpm.SocketUnit)
	}
}
