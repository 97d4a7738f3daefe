package qemu

import "testing"

//testsum:alone these tests boot machines
//testsum:noquick

// A power cut keeps the disk and the TPM, and loses what the kernel had only cached.
func TestPowerCut(t *testing.T) {
	m := Start(t, Options{Debian: 13, TPM: true})
	if r := m.Try(t, "cat; echo 'two words' >&2; exit 7", "input"); r.Stdout != "input" || r.Stderr != "two words\n" || r.Code != 7 {
		t.Errorf("got %+v", r)
	}
	m.Must(t, "systemd-creds encrypt --with-key=tpm2 --name=test - sealed && sync", "secret")
	m.Must(t, "sysctl -q vm.dirty_writeback_centisecs=0 && echo text >cached")
	m.PowerCut(t)
	m.Must(t, "test ! -s cached")
	if got := m.Must(t, "systemd-creds decrypt --name=test sealed -"); got != "secret" {
		t.Errorf("the TPM decrypts %q", got)
	}
}
