package services

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// steal copies the files of a grant, as root of the node can, and proves that they work.
func (w *world) steal(node, grant string) (copied string) {
	w.T.Helper()
	copied = "/root/stolen-" + grant
	w.sh(node, "rm -rf "+copied+" && cp -rL "+grantDir(grant)+" "+copied)
	w.welcome(node, copied)
	return copied
}

// revoked checks that the server's node knows that a stolen certificate is revoked, and that
// both servers refuse it. They reload their files some moments after systemctl has returned.
func (w *world) revoked(from, dir string) {
	w.T.Helper()
	text, err := os.ReadFile(filepath.Join(w.FindNode(from).File(dir), "cert.pem"))
	w.Check(err)
	cert := parse(w.T, text)[0]
	for _, grant := range []string{"web", "db"} {
		if w.accepts(grant, cert) {
			w.T.Errorf("the files of grant %s do not say that %s is revoked", grant, dir)
		}
	}
	w.WaitUntil("both servers refuse "+dir, func(context.Context) error {
		for _, name := range []string{"ca.pem", "crl.pem"} { // the thief trusts the servers, whose root may be changing
			text, err := os.ReadFile(w.file(server, "web", name))
			w.Check(err)
			w.Check(os.WriteFile(filepath.Join(w.FindNode(from).File(dir), name), text, 0o600))
		}
		r := w.visit(from, dir)
		if !refused(r.Web, "The SSL certificate error") || !refused(r.DB, "certificate revoked", "unknown ca") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

func refused(t tally, because ...string) bool {
	return len(t.Errors) == 1 && slices.ContainsFunc(because, func(s string) bool { return strings.Contains(t.Errors[0], s) })
}

// accepts reports whether a server that reads the files of a grant accepts a certificate.
func (w *world) accepts(grant string, c *x509.Certificate) bool {
	w.T.Helper()
	crl, err := os.ReadFile(w.file(server, grant, "crl.pem")) // first, because a rotation may drop a root with its list
	w.Check(err)
	for _, root := range w.certificates(server, grant, "ca.pem") {
		if c.CheckSignatureFrom(root) == nil {
			return !w.lists(crl, root, c)
		}
	}
	return false
}

// lists reports whether the list that a root has signed names a certificate.
func (w *world) lists(crl []byte, root, c *x509.Certificate) bool {
	w.T.Helper()
	for block, rest := pem.Decode(crl); block != nil; block, rest = pem.Decode(rest) {
		list, err := x509.ParseRevocationList(block.Bytes)
		w.Check(err)
		if list.CheckSignatureFrom(root) == nil {
			return slices.ContainsFunc(list.RevokedCertificateEntries, func(e x509.RevocationListEntry) bool {
				return e.SerialNumber.Cmp(c.SerialNumber) == 0
			})
		}
	}
	return false
}

// gone checks that a node has nothing left of a grant.
func (w *world) gone(node, grant string) {
	w.T.Helper()
	if err := w.checkGone(node, grant); err != nil {
		w.T.Error(err)
	}
}

func (w *world) checkGone(node, grant string) error {
	if _, err := os.Lstat(w.file(node, grant, "")); !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("grant %s on %s: %v", grant, node, err)
	}
	return nil
}

// TestRevoked: whoever lost a grant has no files any more, and both servers refuse its
// certificate as soon as the command has returned.
func TestRevoked(t *testing.T) {
	for name, c := range map[string]struct {
		node, grant string
		lose, back  []string
	}{
		"tag":       {client, "app", []string{"gnt-node", "remove-tags", client, "app"}, []string{"gnt-node", "add-tags", client, "app"}},
		"candidate": {another, "desk", []string{"gnt-node", "modify", "-C", "no", another}, []string{"gnt-node", "modify", "-C", "yes", another}},
		"offline":   {client, "app", []string{"gnt-node", "modify", "-O", "yes", client}, []string{"gnt-node", "modify", "-O", "no", client}},
	} {
		t.Run(name, func(t *testing.T) {
			w := up(t)
			loot := w.steal(c.node, c.grant)
			said := w.RunOnMaster(c.lose...)
			w.revoked(c.node, loot)
			if strings.Contains(said, "is offline and has not confirmed") { // it was awaited for a second only
				w.WaitUntil("the offline node follows", func(context.Context) error { return w.checkGone(c.node, c.grant) })
			}
			w.gone(c.node, c.grant)
			w.RunOnMaster(c.back...)
			w.complete()
			w.welcome(c.node, grantDir(c.grant))
			w.revoked(c.node, loot)
		})
	}
}

// TestRemovedNodeIsRefused: the same for a node that was removed from the cluster. The removal also
// names the secret that the node knows.
func TestRemovedNodeIsRefused(t *testing.T) {
	w := up(t)
	loot := w.steal(client, "app")
	w.sh(master, "echo value | gnt-cluster secret set token")
	w.grants(lasting(30) + "[grant.token]\nto = [\"tag:app\"]\nsecret = \"token\"\n")
	for _, options := range []string{"--dry-run", "--dry-run --json", ""} {
		said := w.sh(master, "gnt-node remove "+client+" "+options+" 2>&1")

		// The real removal mentions the secret twice: in its summary, and in one warning with the advice.
		hasSummary := strings.Contains(said, "it knows the secret token\n")
		if !strings.Contains(said, "knows the secret token;") || (options == "" && (!hasSummary || strings.Count(said, "secret") != 2)) {
			t.Errorf("gnt-node remove %s: got %q, want one warning about the secret", options, said)
		}
	}
	w.grants(lasting(30))
	w.sh(master, "gnt-cluster secret remove token")
	w.revoked(client, loot)
	w.gone(client, "app")
	w.sh(client, "noded leave --yes")
	w.join(client)
	w.revoked(client, loot)
	w.RunOnMaster("gnt-node", "add-tags", client, "app")
	w.complete()
	w.welcome(client, grantDir("app"))
}

// TestGrantTakenBack: a text without a grant takes it from all nodes.
func TestGrantTakenBack(t *testing.T) {
	w := up(t)
	loot := w.steal(client, "app")
	text, _, _ := strings.Cut(lasting(30), "[grant.app]")
	w.grants(text)
	w.revoked(client, loot)
	w.gone(client, "app")
}
