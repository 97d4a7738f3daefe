package candmap_test

import (
	"bytes"
	"strings"
	"testing"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

const laterMapType = "application/vnd.rolekey.map.v9+json"

func wantUpgrade(t *testing.T, what string, err error) {
	t.Helper()
	if !cluster.IsNewerData(err) || !strings.HasSuffix(err.Error(), cluster.NewerDataAdvice) || cluster.HintOf(err) != cluster.NewerDataHint {
		t.Errorf("%s: %v, hint %q; want the advice to upgrade", what, err, cluster.HintOf(err))
	}
}

func TestNewerMapOnDiskStays(t *testing.T) {
	n := newNode(t, 1)
	next := ct.Seal(ct.Next(n.k.View().Map.Map), 1)
	oneMore := bytes.Replace(next.Payload, []byte(`{`), []byte(`{"colour":"red",`), 1)
	for name, saved := range map[string][]byte{
		"a later type":     ct.SealBytes(laterMapType, []byte(`[]`), 1).Encode(),
		"a later envelope": []byte(`{"payloadType":"` + laterMapType + `","signatures":{"new":"form"}}`),
		"one more member":  ct.SealBytes(next.PayloadType, oneMore, 1).Encode(),
	} {
		n.store.Corrupt(saved)
		n.start()
		wantUpgrade(t, name, n.k.NeedsUpgrade())
		_, err := n.deliver(next)
		wantUpgrade(t, name+": Deliver", err)
		_, err = n.k.Trust(t.Context(), next, next.Hash(), nil)
		wantUpgrade(t, name+": Trust", err)
		if n.k.Damage() != nil || !bytes.Equal(n.store.Current(), saved) {
			t.Errorf("%s: damage %v, on disk %s", name, n.k.Damage(), n.store.Current())
		}
	}
	next.Payload = oneMore // the signatures are those of another text
	n.store.Corrupt(next.Encode())
	if n.start(); n.k.Damage() == nil || n.k.NeedsUpgrade() != nil {
		t.Errorf("a changed map: damage %v, upgrade %v", n.k.Damage(), n.k.NeedsUpgrade())
	}
}

func TestOnlyVotersAnnounceNewerMaps(t *testing.T) {
	n := newNode(t, 1)
	if _, err := n.deliver(ct.SealBytes(laterMapType, []byte(`{}`), 7)); err == nil || n.k.NeedsUpgrade() != nil {
		t.Errorf("from a stranger: %v, upgrade %v", err, n.k.NeedsUpgrade())
	}
	_, err := n.deliver(ct.SealBytes(laterMapType, []byte(`{}`), 1))
	wantUpgrade(t, "Deliver", err)
	wantUpgrade(t, "from the voters", n.k.NeedsUpgrade())
	if n.mustDeliver(n.next(1)); n.k.NeedsUpgrade() != nil {
		t.Errorf("after a map that it can read: %v", n.k.NeedsUpgrade())
	}
}

func TestNewerRoster(t *testing.T) {
	n := newNode(t, 1)
	index := []byte(`{"type":"` + strings.Replace(candmap.RosterIndexType2, ".v2", ".v9", 1) + `"}`)
	m := ct.Next(n.k.View().Map.Map)
	m.Roster = cluster.DigestOf(index)
	if _, err := n.k.Deliver(t.Context(), []candmap.Envelope{ct.Seal(m, 1)}, [][]byte{index}); err != nil {
		t.Fatal(err)
	}
	wantUpgrade(t, "delivered", n.k.NeedsUpgrade())
	if err := n.store.SaveRoster(m.Roster, map[cluster.Digest][]byte{m.Roster: index}); err != nil {
		t.Fatal(err)
	}
	n.start()
	n.mustDeliver(ct.Seal(m, 1))
	wantUpgrade(t, "on disk", n.k.NeedsUpgrade())
	if doc, err := n.store.Doc(m.Roster); err != nil || !bytes.Equal(doc, index) {
		t.Errorf("the roster on disk: %s, %v", doc, err)
	}
}
