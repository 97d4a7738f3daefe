package vault

import (
	"bytes"
	"crypto/ed25519"
	"os"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/pki"
	"rolekey/rpc"
)

// TestVaultReplacesTheClientKey: the vault keeps the same next key until its certificate
// is installed. Then it destroys the old key.
func TestVaultReplacesTheClientKey(t *testing.T) {
	at := layout(t)
	was, r := complete(t, at)
	old := readSealed(t, at.CandidateKey())
	v := newVault(at)
	r.Certificate, r.Next = nil, true
	first, again := mustEnsure(t, v, r), mustEnsure(t, newVault(at), r)
	one, err := pki.ParseCSR(first.CSR)
	if err != nil {
		t.Fatal(err)
	}
	two, err := pki.ParseCSR(again.CSR)
	if err != nil || one.Pin != two.Pin || first.Installed != was.Installed {
		t.Errorf("asked twice: %s and %s, %v, installed %s", one.Pin.Short(), two.Pin.Short(), err, first.Installed.Short())
	}
	if before, err := pki.ParseCSR(was.CSR); err != nil || before.Pin == one.Pin {
		t.Errorf("the key in use was offered anew, %v", err)
	}
	r.Next, r.Certificate = false, issue(t, newTestCA(t), pki.KindCandidate, 1, first.CSR)
	if keys := mustEnsure(t, v, r); keys.Installed != cluster.DigestOf(r.Certificate) || cluster.DigestOf(v.Certificate().Certificate[0]) != keys.Installed {
		t.Error("another certificate is in use")
	}
	if _, err := os.Lstat(at.NextCandidateKey()); err == nil || bytes.Equal(readSealed(t, at.CandidateKey()), old) {
		t.Error("the old key is still there")
	}
	r.Next, r.Certificate = true, nil
	if c, err := pki.ParseCSR(mustEnsure(t, v, r).CSR); err != nil || c.Pin == one.Pin {
		t.Errorf("the key in use is to be used next, %v", err)
	}
}

// TestG7VaultReplacementInterrupted: after a crash that followed the writing of the
// certificate, the next Open completes the replacement.
func TestG7VaultReplacementInterrupted(t *testing.T) {
	at := layout(t)
	_, r := complete(t, at)
	r.Certificate, r.Next = nil, true
	csr := mustEnsure(t, newVault(at), r).CSR
	cert := issue(t, newTestCA(t), pki.KindCandidate, 1, csr)
	if err := os.WriteFile(at.CandidateCert(), pki.EncodeCert(cert), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, use := range []func(v *Vault) error{
		func(v *Vault) error { return v.Open(contextOf(r)) },
		func(v *Vault) error { return v.Open(contextOf(r)) },
		func(v *Vault) error { r.Next, r.Certificate = false, cert; _, err := v.Ensure(r, nil); return err },
	} {
		v := newVault(at)
		if err := use(v); err != nil || v.Certificate() == nil || !bytes.Equal(v.Certificate().Certificate[0], cert) {
			t.Fatalf("after a crash: %v", err)
		}
		if _, err := os.Lstat(at.NextCandidateKey()); err == nil {
			t.Error("the next key is in use and still called so")
		}
	}
}

// TestVaultInstallForNoKey: a certificate for an unknown key changes nothing.
func TestVaultInstallForNoKey(t *testing.T) {
	at := layout(t)
	was, r := complete(t, at)
	r.Certificate, r.Next = nil, true
	v := newVault(at)
	mustEnsure(t, v, r)
	key, err := pki.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := pki.NewCSR(key)
	if err != nil {
		t.Fatal(err)
	}
	r.Next, r.Certificate = false, issue(t, newTestCA(t), pki.KindCandidate, 1, csr)
	if _, err := v.Ensure(r, nil); cluster.CodeOf(err) != cluster.CodeKeysLost {
		t.Errorf("installed: %v", err)
	}
	if cluster.DigestOf(v.Certificate().Certificate[0]) != was.Installed {
		t.Error("another certificate is in use")
	}
	if reply := v.Destroy(); len(reply.Problems) > 0 || anything(at) {
		t.Errorf("after a loss of role: %v", reply)
	}
}

func anything(at paths.Layout) bool { return newVault(at).Present() }

func readSealed(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestPreparedKeysAge: keys that were prepared for an abandoned renewal long ago are not
// used by the next renewal.
func TestPreparedKeysAge(t *testing.T) {
	at := layout(t)
	_, r := complete(t, at)
	r.Certificate = nil
	ask := func() (cluster.Digest, cluster.Digest) {
		v, r := newVault(at), r
		r.Signing = &rpc.SigningOrder{Avoid: []candmap.SigningKey{candmap.PublicHalf(mustSigner(t, at, r))}}
		keys, err := v.Ensure(r, r.Signing.Avoid[0])
		if err != nil {
			t.Fatal(err)
		}
		r.Signing, r.Next = nil, true
		csr, err := pki.ParseCSR(mustEnsure(t, v, r).CSR)
		if err != nil {
			t.Fatal(err)
		}
		return csr.Pin, cluster.DigestOf(keys.Signing)
	}
	client, signing := ask()
	if c, s := ask(); c != client || s != signing {
		t.Error("asked again, it prepares other keys")
	}
	for _, f := range []string{at.NextCandidateKey(), at.NextSigningKey()} {
		if err := os.Chtimes(f, time.Time{}, time.Now().Add(-2*time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	c, s := ask()
	if c == client || s == signing {
		t.Errorf("keys that lay there for long are to be used: client %t, signing %t", c == client, s == signing)
	}
	if again, same := ask(); again != c || same != s {
		t.Error("asked again, it prepares other keys")
	}
}

// mustSigner returns the signing key in use.
func mustSigner(t *testing.T, at paths.Layout, r rpc.LocalKeysRequest) ed25519.PrivateKey {
	t.Helper()
	v := newVault(at)
	if err := v.Open(contextOf(r)); err != nil {
		t.Fatal(err)
	}
	return v.Signer()
}
