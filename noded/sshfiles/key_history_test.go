package sshfiles

import (
	"os"
	"path/filepath"
	"testing"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/paths"
)

func newLayout(t *testing.T) paths.Layout {
	at := paths.Layout{Root: t.TempDir()}
	must(t, os.MkdirAll(at.NodeDir(), 0o700))
	return at
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, at paths.Layout) *KeyHistory {
	t.Helper()
	h, err := OpenKeyHistory(at, ct.Cluster, cluster.NodeID{})
	must(t, err)
	return h
}

// listInTurn returns n consecutive maps. Map i lists only the person with key i.
func listInTurn(n int) (maps []*candmap.Map) {
	for i, m := 0, ct.Map(1); i < n; i, m = i+1, ct.Next(m) {
		ct.SetPeople(m, ct.Person("p", i))
		maps = append(maps, m)
	}
	return maps
}

func personKey(n int) cluster.SSHKey { return ct.Person("p", n).SSH[0] }

func TestHistorySurvivesARestart(t *testing.T) {
	at, maps := newLayout(t), listInTurn(2)
	h := open(t, at)
	h.RecordMap(maps[0])
	h.RecordBlock([]cluster.SSHKey{personKey(0), personKey(7)}, maps[1].At())
	maps[1].Cluster = ct.NodeID(9)
	h.RecordMap(maps[1])
	must(t, h.Save())
	h = open(t, at)
	for name, c := range map[string]struct {
		key         cluster.SSHKey
		has, person bool
	}{
		"person": {personKey(0), true, true}, "node": {ct.Candidate(1, true).SSH[0], true, false},
		"only in the block": {personKey(7), true, false}, "of another cluster": {personKey(1), false, false},
	} {
		if h.HasKey(c.key) != c.has || h.HasPersonKey(c.key) != c.person {
			t.Errorf("%s: known %v, as a person's %v", name, h.HasKey(c.key), h.HasPersonKey(c.key))
		}
	}
}

// TestOnlyNewKeysNeedTheDisk: a write that failed is repeated, and a revocation needs none.
func TestOnlyNewKeysNeedTheDisk(t *testing.T) {
	at, maps := newLayout(t), listInTurn(2)
	h := open(t, at)
	must(t, os.Remove(at.NodeDir()))
	h.RecordMap(maps[0])
	if h.Save() == nil || !h.HasKey(personKey(0)) {
		t.Fatal("no error, or the key is forgotten")
	}
	must(t, os.Mkdir(at.NodeDir(), 0o700))
	must(t, h.Save())
	must(t, os.Remove(h.file))
	must(t, os.Remove(at.NodeDir()))
	ct.SetPeople(maps[1])
	h.RecordMap(maps[1])
	must(t, h.Save())
}

func TestStoredMapsReplaceADamagedFile(t *testing.T) {
	at, maps := newLayout(t), listInTurn(2)
	store, err := candmap.NewFileStore(at.MapDir())
	must(t, err)
	old := ct.Seal(maps[0], 1)
	must(t, store.SaveLink(candmap.Link{At: maps[0].At(), Hash: old.Hash()}, old))
	must(t, store.SaveCurrent(ct.Seal(maps[1], 1)))
	must(t, os.WriteFile(filepath.Join(at.NodeDir(), fileName), []byte("{"), 0o600))
	h, err := OpenKeyHistory(at, ct.Cluster, cluster.NodeID{})
	if err == nil || !h.HasPersonKey(personKey(0)) || !h.HasPersonKey(personKey(1)) {
		t.Errorf("%v, %v", err, h.records)
	}
}

// TestHistoryIsBounded: the oldest keys go first, those of nodes displace none of people, and
// the fullest history can be read again.
func TestHistoryIsBounded(t *testing.T) {
	at, m := newLayout(t), ct.Map(1)
	h := open(t, at)
	key := func(kind byte, n int) cluster.SSHKey {
		return cluster.SSHKey{Blob: []byte{kind, byte(n), byte(n >> 8)}}
	}
	const batch, batches = 512, 10
	for i := range 2 * batches {
		var keys []cluster.SSHKey
		for n := range batch {
			keys = append(keys, key(byte(i/batches), i%batches*batch+n))
		}
		if m.Version++; i < batches {
			m.People = []candmap.Person{{SSH: append(keys, personKey(0))}}
		} else {
			m.People, m.Candidates[0].SSH = nil, keys
		}
		h.RecordMap(m)
	}
	must(t, h.Save())
	h = open(t, at)
	if len(h.records) != historyLimits[ofPerson]+historyLimits[ofNode] || h.HasKey(key(0, 0)) || h.HasKey(key(1, 0)) ||
		!h.HasKey(personKey(0)) || !h.HasKey(key(0, 3*batch)) || !h.HasKey(key(1, batches*batch-1)) {
		t.Errorf("%d keys, or the wrong ones", len(h.records))
	}
}

func TestListEarlierKeys(t *testing.T) {
	maps := listInTurn(4)
	var p [][]byte
	for _, m := range maps {
		p = append(p, ct.Seal(m).Payload)
	}
	own := ct.Verified(maps[2], 1)
	ct.SetPeople(maps[0], ct.Person("p", 9))
	forged := ct.Seal(maps[0]).Payload
	for name, c := range map[string]struct {
		payloads [][]byte
		keys     int
		fails    bool
	}{
		"none": {nil, 0, false}, "up to the previous": {p[:2], 2, false}, "up to its own": {p[:3], 2, false}, "beyond": {p, 2, false},
		"gap": {[][]byte{p[0], p[2]}, 0, true}, "forged": {[][]byte{forged, p[1]}, 1, true}, "newer": {p[3:], 0, true}, "junk": {[][]byte{nil}, 0, true},
	} {
		if keys, err := ListEarlierKeys(own, c.payloads); len(keys) != c.keys || (err != nil) != c.fails {
			t.Errorf("%s: %d keys, %v", name, len(keys), err)
		}
	}
}

func TestFormerOwnerIsKnownAfterARestart(t *testing.T) {
	at := newLayout(t)
	h := open(t, at)
	for _, m := range listInTurn(2) {
		h.RecordMap(m)
	}
	h.RecordBlock([]cluster.SSHKey{personKey(0), personKey(7)}, ct.Map(1).At())
	must(t, h.Save())

	h = open(t, at)
	candidate := ct.Candidate(1, true)
	for key, want := range map[string]string{
		personKey(0).Fingerprint():     "p/",
		candidate.SSH[0].Fingerprint(): "/" + string(candidate.Name),
		personKey(7).Fingerprint():     "/",
		"SHA256:short":                 "/",
	} {
		if person, node := h.FindOwner(key); person+"/"+string(node) != want {
			t.Errorf("%s: got %q and %q, want %q", key, person, node, want)
		}
	}
}
