package sshprobe

import (
	"context"
	"net"
	"slices"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

func newRSAKey(t *testing.T) cluster.SSHKey {
	t.Helper()
	b, err := newRSABait(cluster.MinRSABits)
	if err != nil {
		t.Fatal(err)
	}
	return sshkeys.KeyOf(b.PublicKey())
}

// An RSA key is refused only if a real sshd takes it with no algorithm, whatever that sshd announces.
func TestRSAKeyIsOfferedWithEveryAlgorithm(t *testing.T) {
	for options, isAccepted := range map[string]bool{
		"": true,
		"PubkeyAcceptedAlgorithms ssh-ed25519,rsa-sha2-256":                                       true,
		"PubkeyAcceptedAlgorithms ssh-ed25519,ssh-rsa\nMaxAuthTries 2":                            true,
		"PubkeyAcceptedAlgorithms ssh-ed25519\nMatch User *\nPubkeyAcceptedAlgorithms +rsa-sha2*": true,
		"PubkeyAcceptedAlgorithms ssh-ed25519":                                                    false,
	} {
		d := sshdtest.Start(t, sshdtest.OwnAddress(), options, "bob")
		authorized := newRSAKey(t)
		d.LetIn(d.Public("bob"), authorized)

		last := byte(0)
		connect := func(ctx context.Context) (net.Conn, error) {
			last++
			return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 254, 1, last)}}).DialContext(ctx, "tcp", d.Addr.String())
		}
		got, err := OfferPublicKeys(t.Context(), connect, d.Account, 5, []cluster.SSHKey{newRSAKey(t), authorized}, []cluster.SSHKey{d.Public("bob")})
		if want := []bool{false, isAccepted, true}; err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: %v, %v; want %v", options, got, err, want)
		}
	}
}

// A test login must find out that sshd takes an unknown RSA key, even if it does so only with SHA-256.
func TestBaitIsOfferedWithSHA256(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "PubkeyAcceptedAlgorithms rsa-sha2-256")
	bait, err := newRSABait(cluster.MinRSABits)
	if err != nil {
		t.Fatal(err)
	}
	d.LetIn(sshkeys.KeyOf(bait.Signer.PublicKey()))

	if _, err := d.Connect("127.0.0.1", ssh.PublicKeys(preferSHA512([]ssh.Signer{bait})...)); !bait.taken.Load() {
		t.Errorf("sshd did not take the key: %v", err)
	}
}

func TestBaitIsOfferedOnlyWhenSent(t *testing.T) {
	bait, err := NewBait()
	if err != nil {
		t.Fatal(err)
	}
	if key := bait.PublicKey(); key.Type() == "" || bait.Offered.Load() {
		t.Error("looking at the key's type counts as an offer")
	}
}
