package sshprobe

import (
	"net/netip"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

var kinds = map[string]cluster.SSHKeySpec{
	"ssh-ed25519": {Type: "ed25519"}, "ecdsa-sha2-nistp384": {Type: "ecdsa", Bits: 384}, "rsa-sha2-512": {Type: "rsa", Bits: 4096},
}

// TestBaitIsLookedUp: a real sshd that accepts one algorithm looks a bait of that kind up.
func TestBaitIsLookedUp(t *testing.T) {
	for algorithm, kind := range kinds {
		d := sshdtest.Start(t, sshdtest.OwnAddress(), "PubkeyAcceptedAlgorithms "+algorithm)
		bait, err := NewBaitOf(kind)
		if err != nil {
			t.Fatal(err)
		}
		d.LetIn(sshkeys.KeyOf(bait.Signer.PublicKey()))
		if _, err := d.Connect("127.0.0.1", ssh.PublicKeys(bait)); !bait.taken.Load() {
			t.Errorf("%s: %v", algorithm, err)
		}
	}
}

// TestStrangerOfEachKind: an sshd that is open to all is found out, also by a bait that cannot sign.
func TestStrangerOfEachKind(t *testing.T) {
	host := sshdtest.NewKey(t)
	at := sshdtest.Mock(t, host, sshdtest.Everybody, nil)
	to := rpc.SSHTarget{Address: at.Addr(), Port: at.Port(), Keys: []cluster.SSHKey{sshkeys.KeyOf(host.PublicKey())}}
	for _, kind := range kinds {
		if got, err := Network(nil).TryStranger(t.Context(), kind, to, "root", netip.Addr{}); got != rpc.LoginAdmitted {
			t.Errorf("%s: %s, %v", kind, got, err)
		}
		own, err := NewBaitOf(kind)
		if err != nil {
			t.Fatal(err)
		}
		if r := Network(nil).TryLogin(t.Context(), to, "root", []ssh.Signer{own}, netip.Addr{}); r.Stranger != rpc.LoginAdmitted {
			t.Errorf("%s: %+v", kind, r)
		}
	}
}
