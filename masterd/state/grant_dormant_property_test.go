package state_test

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestDormancyForEveryHistory: however CAs are dropped and named again, a certificate is revoked if its
// holder lacks the grant, and only if the holder has lacked it or has had another name or address. Every
// state survives a snapshot.
func TestDormancyForEveryHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, ledger := statetest.New(t), newLedger()
		l.Add(2)
		l.Add(3)
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelDormant})

		for range rapid.IntRange(1, 80).Draw(t, "commands") {
			kind, body := grantRequest(t, l, rapid.IntRange(1, 3).Draw(t, "node"))
			if _, err := l.Try(kind, body); err != nil {
				continue
			}
			if c, ok := body.(state.GrantIssue); ok {
				ledger.issue(l.S, c)
			}

			reloadSnapshot(l)
			for i := range ledger.certs {
				c := &ledger.certs[i]
				c.lost = c.lost || (kind == state.KindNodeAddress && body.(state.NodeAddress).Node == c.node)
				c.checkAcrossDormancy(t, l)
			}
		}
	})
}

func (c *issued) checkAcrossDormancy(t *rapid.T, l *statetest.Lab) {
	item := l.S.GrantsOf(c.node).Item(c.grant)
	lacksGrant := item == nil || item.Certificate == nil
	a := l.S.Grants.Authority(c.authority)
	c.lost = c.lost || lacksGrant

	isTrusted := a != nil && slices.ContainsFunc(a.Roots, func(r state.GrantRoot) bool { return bytes.Equal(r.Cert, []byte(c.root)) })
	if !isTrusted || !l.Now.Before(c.until) {
		return
	}
	if revoked := a.HasRevoked(c.serial); (lacksGrant && !revoked) || (revoked && !c.lost) {
		t.Fatalf("the certificate of %s for %s by %s: lacks the grant %t, lost %t, revoked %t", c.node, c.grant, c.authority, lacksGrant, c.lost, revoked)
	}
}
