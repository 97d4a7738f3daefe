package jobs

import (
	"strings"
	"testing"

	"rolekey/internal/grants"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
)

// newDormantWorld returns a cluster in which the CA vpn is dormant, and the CAs in kept are in use.
func newDormantWorld(t *testing.T, kept ...string) *world {
	w := newWorld(t, 3, 3)
	w.describe(grants.Config{Authorities: append(kept, "vpn")})
	w.describe(grants.Config{Authorities: kept})
	return w
}

// TestRenewalCoversDormantAuthority: a CA that was dormant during a renewal of all CAs is rotated when it
// returns.
func TestRenewalCoversDormantAuthority(t *testing.T) {
	const renewal = `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_service_authorities":true`
	for name, c := range map[string]struct {
		kept                       []string
		members                    string
		isNamed, rotates, isUrgent bool
	}{
		"in phases":    {[]string{"other"}, ``, true, true, false},
		"at once":      {[]string{"other"}, `,"now":true`, true, true, true},
		"no CA in use": {nil, `,"now":true`, true, true, true},
		"dry run":      {nil, `,"dry_run":true`, true, false, false},
		"another CA":   {[]string{"other"}, `,"authority":"other"`, false, false, false},
		"one step":     {[]string{"other"}, `,"step":true`, false, false, false},
	} {
		w := newDormantWorld(t, c.kept...)
		j := w.finish(w.submit(renewal + c.members + `}`))
		if j.Status != state.JobSuccess || strings.Contains(logOf(j), "vpn") != c.isNamed {
			t.Errorf("%s: job is %s: %s %s", name, j.Status, j.Error, logOf(j))
		}

		w.describe(grants.Config{Authorities: []string{"vpn"}})
		a := w.State().Grants.Authority("vpn")
		if rotation.WantsRoot(a, w.Now()) != c.rotates || (a.Rotation != nil && a.Rotation.Exposed) != c.isUrgent {
			t.Errorf("%s: the CA returns with the rotation %+v", name, a.Rotation)
		}
	}
}

// TestRenewalCoversAuthorityThatReturnsMeanwhile: a grants file names the CA while the job replaces other
// keys.
func TestRenewalCoversAuthorityThatReturnsMeanwhile(t *testing.T) {
	w := newDormantWorld(t)
	before, gossip := w.State().Grants.FindDormant("vpn").Roots[0].Cert, len(w.State().GossipKeys())
	w.onCall = func(string) {
		if s := w.State(); len(s.GossipKeys()) > gossip && s.Grants.Authority("vpn") == nil {
			w.describe(grants.Config{Authorities: []string{"vpn"}})
		}
	}

	j := w.finish(w.submit(`{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_gossip_key":true,"new_service_authorities":true,"now":true}`))
	if a := w.State().Grants.Authority("vpn"); a == nil || string(a.Roots[0].Cert) == string(before) {
		t.Errorf("the CA is dormant or has its old root; job is %s: %s", j.Status, j.Error)
	}
}

func TestRenameDryRunNamesCertificates(t *testing.T) {
	w := newDormantWorld(t)
	w.grant()
	log := logOf(w.finish(w.submit(`{"OP_ID":"OP_NODE_RENAME","node_name":"node3","new_name":"db.lab.test","dry_run":true}`)))
	if !strings.Contains(log, "the earlier certificates of grant all") || len(w.State().Grants.Narrowed) > 0 {
		t.Error(log)
	}
}
