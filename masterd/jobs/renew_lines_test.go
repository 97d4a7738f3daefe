package jobs

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// TestRenewalSaysWhatItRenewed: each kind of key gets one line, which counts no node that is away.
func TestRenewalSaysWhatItRenewed(t *testing.T) {
	for _, c := range []struct {
		before []string
		down   int
		fields string
		want   []string
	}{
		{fields: `"new_ssh_keys":true,"new_gossip_key":true,"new_rapi_certificate":true`, want: []string{
			"Renewed the gossip key on 5 of 5 nodes", "Renewed the SSH key (ed25519) on 3 of 3 master candidates",
			"Ordered a new certificate for the remote API on each master candidate",
		}},
		{down: 3, fields: `"new_ssh_keys":true,"new_gossip_key":true`, want: []string{
			"Renewed the gossip key on 4 of 5 nodes", "Renewed the SSH key (ed25519) on 2 of 3 master candidates",
		}},
		{before: []string{toShared}, down: 3, fields: `"new_ssh_keys":true`, want: []string{"Renewed the shared SSH key (ed25519) on 2 of 3 master candidates"}},
		{fields: `"new_ssh_keys":true,"node_name":"node2.lab.test"`, want: []string{"Renewed the SSH key (ed25519) on node2.lab.test"}},
		{down: 2, fields: `"new_ssh_keys":true,"node_name":"node2.lab.test"`, want: []string{"Could not renew the SSH key (ed25519) on node2.lab.test"}},
		{fields: `"new_ssh_keys":true,"dry_run":true`, want: []string{"Dry run: would replace SSH keys", "Dry run: nothing was changed."}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 5, 3).setUp(c.before...)
			w.gossips()
			if c.down != 0 {
				w.at(c.down).up = false
			}
			var got []string
			for _, l := range w.finish(w.submit(renew(c.fields))).Log[0] {
				if text, ok := strings.CutPrefix(l.Text, " - INFO: "); ok {
					got = append(got, text)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s, node %d down: %q, want %q", c.fields, c.down, got, c.want)
			}
		})
	}
}
