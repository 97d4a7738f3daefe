package e2e

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// refusedCommands has bad input for every command with --dry-run, except recover, which needs a
// cluster without a majority, and redist-conf, which has no input. $F is a folder with files.
var refusedCommands = []string{
	"gnt-cluster admin add tom --csr $F/rsa.csr",
	"gnt-cluster admin add tom --csr $F/good.csr --days 2000",
	"gnt-cluster admin add tom --csr $F/good.csr --days 213504",
	"gnt-cluster admin add tom --csr $F/good.csr --days 0",
	"gnt-cluster admin add tom --csr $F/good.csr --from 192.0.2.1",
	"gnt-cluster admin add tom --ssh-key $F/alice.pub",
	"gnt-cluster admin add Alice --csr $F/good.csr",
	"gnt-cluster admin modify alice --csr $F/rsa.csr",
	"gnt-cluster admin modify alice --permission read",
	"gnt-cluster admin modify alice --from node:node99",
	"gnt-cluster admin modify alice --remove-ssh-key $F/alice.pub",
	"gnt-cluster admin remove nobody",
	"gnt-cluster modify --candidate-pool-size 1000",
	"gnt-cluster modify --map-lease 1000h",
	"gnt-cluster modify --ssh-setup=no",
	"gnt-cluster modify --autolock=yes --proof wrong",
	"gnt-cluster modify --autolock=yes --identity $F/text",
	"gnt-cluster rename -f not_a_name",
	"gnt-cluster add-tags a;b",
	"gnt-cluster remove-tags missing",
	"gnt-cluster renew-crypto --new-ssh-keys --node node5",
	"gnt-cluster renew-crypto --new-ssh-keys --ssh-key-type rsa --ssh-key-bits 1024",
	"gnt-cluster renew-crypto --rapi-certificate $F/text",
	"gnt-cluster verify --repair --ignore-errors NOCODE",
	"gnt-cluster grants apply $F/text",
	"gnt-cluster grants confirm node99",
	"gnt-cluster secret set empty",
	"gnt-cluster secret remove missing",
	"gnt-cluster file set bad/name $F/text",
	"gnt-cluster file remove missing",
	"gnt-node modify --offline=yes $MASTER",
	"gnt-node modify -C yes -D yes node5",
	"gnt-node modify --force --address $ADDRESS4 node5",
	"gnt-node modify --force --address 0.0.0.0 node5",
	"gnt-node promote node99",
	"gnt-node demote $MASTER",
	"gnt-node remove $MASTER",
	"gnt-node rename node5 node4.example",
	"gnt-node accept-host-keys -f node2",
	"gnt-node add-tags node99 a",
	"gnt-node remove-tags node5 missing",
}

// TestDryRunRefusesTheSame: a dry run fails as the real command does, with the same cause.
func TestDryRunRefusesTheSame(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	folder := w.writeBadFiles(w.hire("alice"))
	fill := strings.NewReplacer("$F", folder, "$MASTER", w.FindMaster(), "$ADDRESS4", w.FindNode("node4").Addresses[0])
	for _, line := range refusedCommands {
		args := strings.Fields(fill.Replace(line))
		dry := w.admin(1, append(args, "--dry-run")...)
		real := w.admin(1, args...)
		if findCause(dry.Stderr) != findCause(real.Stderr) || strings.Contains(real.Stderr, "unknown flag") || strings.Contains(real.Stderr, "unknown command") {
			t.Errorf("%s:\n%s\nbut a dry run ends with:\n%s", line, real.Stderr, dry.Stderr)
		}
	}
	// The real command gives a certificate to somebody who exists.
	w.admin(0, "gnt-cluster", "admin", "add", "alice", "--csr", filepath.Join(folder, "good.csr"), "--dry-run")
}

// findCause returns the last line of a command's errors.
func findCause(stderr string) string {
	text := strings.TrimSpace(stderr)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// writeBadFiles returns the folder with the files of refusedCommands.
func (w *world) writeBadFiles(alice keypair) string {
	w.T.Helper()
	request := func(key any) []byte {
		der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
		w.Check(err)
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})
	}
	old, err := rsa.GenerateKey(rand.Reader, 2048)
	w.Check(err)
	_, good, err := ed25519.GenerateKey(rand.Reader)
	w.Check(err)
	public, err := os.ReadFile(alice.public)
	w.Check(err)
	folder := w.T.TempDir()
	for name, data := range map[string][]byte{"rsa.csr": request(old), "good.csr": request(good), "alice.pub": public, "text": []byte("some text\n")} {
		w.Check(os.WriteFile(filepath.Join(folder, name), data, 0o600))
	}
	return folder
}
