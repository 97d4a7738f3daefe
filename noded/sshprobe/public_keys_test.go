package sshprobe

import (
	"context"
	"net"
	"os"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

func readDSAKey(t *testing.T) cluster.SSHKey {
	t.Helper()
	line, err := os.ReadFile("../../internal/input/pubkeys/testdata/dsa.pub")
	if err != nil {
		t.Fatal(err)
	}
	return sshkeys.Owner{}.ListForeignKeys(line, nil)[0].Key
}

func TestOfferPublicKeys(t *testing.T) {
	all := []bool{false, true, false, false, false, false, false, false, true}
	for options, want := range map[string][]bool{
		"": all, "MaxAuthTries 2": all,
		"AuthenticationMethods publickey,password": all,
		"AuthenticationMethods password,publickey": nil,
	} {
		d := sshdtest.Start(t, sshdtest.OwnAddress(), options, "bob")
		var keys []cluster.SSHKey
		for _, accepted := range all {
			if keys = append(keys, d.Public("bob")); !accepted {
				keys[len(keys)-1] = sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())
			}
		}
		keys[0] = readDSAKey(t) // it must not keep the others from being offered
		last := byte(0)
		connect := func(ctx context.Context) (net.Conn, error) {
			last++
			return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 254, 0, last)}}).DialContext(ctx, "tcp", d.Addr.String())
		}
		if got, err := OfferPublicKeys(t.Context(), connect, d.Account, 5, keys, nil); !slices.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("%q: %v, %v; want %v", options, got, err, want)
		}
	}
}

func TestDroppedOfferIsNoRefusal(t *testing.T) {
	baits := []*Bait{{}, {}, {}}
	baits[0].Offered.Store(true)
	baits[1].Offered.Store(true)
	if got := readAnswers(baits, false); !slices.Equal(got, []bool{false}) {
		t.Errorf("the answers are %v", got)
	}
}
