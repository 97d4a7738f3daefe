package state_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// TestRecoverAfterCAChange: the older state has the CA "older", and the newest map has "lost".
func TestRecoverAfterCAChange(t *testing.T) {
	makeCA := func(name string) *state.NextCA {
		return &state.NextCA{Cert: []byte(name), Key: cluster.NewSecret([]byte("key"))}
	}
	const advice = "\n  bob: get /var/lib/rolekey/node/ca.pem of "
	for _, row := range []struct {
		level             int
		restores, retired bool
		roots, says       string
	}{
		{9, true, true, "new lost", advice},
		{9, true, false, "new lost older", advice},
		{9, false, false, "new lost older", advice},
		{3, true, true, "new lost", advice},
		{8, true, true, "new lost", advice},
		{8, true, false, "new lost", "--readd"},
		{8, false, false, "older lost", "--new-cluster-certificate"},
	} {
		l := three(t)
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: row.level})
		l.Do(state.KindRAPIAdmin, state.RAPIAdminChange{
			Name: "bob", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("bob")), NotAfter: l.Now.Add(time.Hour).Truncate(time.Second),
		})
		changeCA := func(name string, retires bool) {
			l.Do(state.KindCAChange, state.CAChange{Step: state.CAPrepare, Next: makeCA(name)})
			l.Do(state.KindCAChange, state.CAChange{Step: state.CASwitch})
			if retires {
				l.Do(state.KindCAChange, state.CAChange{Step: state.CARetire})
			}
		}
		changeCA("older", true)
		older := l.S
		changeCA("lost", row.retired)
		r := revival(l, 2)
		if r.CA = makeCA("new"); row.restores {
			r.Replace = new(*l.S.Node(r.Self))
			r.Replace.Incarnation++
		}
		s := reread(t, mustRecover(t, older, r))
		if roots := bytes.Join(s.CA.Roots(), []byte(" ")); string(roots) != row.roots || s.FeatureLevel != row.level {
			t.Errorf("%+v: level %d trusts %s", row, s.FeatureLevel, roots)
		}
		newest := &candmap.Verified{Map: l.S.HeadMap(), Hash: l.S.Head().Hash}
		said := strings.Join(older.ListCAWarnings(s, newest, r.Roster), "\n")
		if !strings.Contains(said, row.says) || strings.Contains(said, advice) != strings.HasPrefix(row.roots, "new") {
			t.Errorf("%+v: %s", row, said)
		}
	}
}
