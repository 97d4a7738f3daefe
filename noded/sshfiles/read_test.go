package sshfiles

import (
	"bytes"
	"encoding/base64"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

// TestGroupNodes: what is read from a block is what made it, and no line of others
// counts.
func TestGroupNodes(t *testing.T) {
	id, one, two := cluster.NewUUID(), ct.Candidate(1, true), ct.Candidate(2, true)
	want := []sshkeys.Authorized{
		{Node: one.UUID, Keys: one.SSH, From: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("192.0.2.11/32")}},
		{Node: two.UUID, Keys: append(slices.Clone(two.SSH), ct.Candidate(7, true).SSH...), From: []netip.Prefix{netip.MustParsePrefix("192.0.2.2/32")}},
	}
	block, err := sshkeys.AuthorizedBlock(id, want, time.Now().Add(time.Hour), sshkeys.Options{})
	if err != nil {
		t.Fatal(err)
	}
	person := sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())
	text := keyLine(person) + "\n" + strings.Replace(string(block.Bytes()), "# END", keyLine(person)+" me@home\n# END", 1)
	got := groupNodes(sshkeys.Owner{Cluster: id}.ListOwnKeys([]byte(text)))
	slices.SortFunc(got, func(a, b sshkeys.Authorized) int { return slices.Compare(a.Node[:], b.Node[:]) })
	for _, list := range [][]sshkeys.Authorized{got, want} {
		for i := range list {
			slices.SortFunc(list[i].Keys, func(a, b cluster.SSHKey) int { return bytes.Compare(a.Blob, b.Blob) })
			slices.SortFunc(list[i].From, netip.Prefix.Compare)
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if got := (sshkeys.Owner{Cluster: cluster.NewUUID()}).ListOwnKeys([]byte(text)); got != nil {
		t.Errorf("of another cluster: %v", got)
	}
}

func keyLine(k cluster.SSHKey) string {
	return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob)
}
