package sshfiles

import (
	"encoding/base64"
	"os"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

func TestRevokedKeyIsNoOwnKey(t *testing.T) {
	alice, erin := newPerson(t, "alice"), newPerson(t, "erin")
	expired := erin
	expired.Until = time.Now().Add(-time.Hour)
	for name, c := range map[string]struct {
		people []candmap.Person
		want   int // kept keys, and revoked ones
	}{
		"removed":  {[]candmap.Person{alice}, 1},
		"expired":  {[]candmap.Person{alice, expired}, 1},
		"returned": {[]candmap.Person{alice, erin}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.enter(ct.Cluster, alice, erin)
			m.write(m.keys, m.read(m.keys)+erin.SSH[0].Type+" "+base64.StdEncoding.EncodeToString(erin.SSH[0].Blob)+"\n")
			m.enter(ct.Cluster, alice)
			m.enter(ct.Cluster, c.people...)

			for range 2 { // the second time as after an interruption, without the history
				left, err := New(m.cfg).Leave(t.Context(), false)
				if err != nil || len(left.Kept) != c.want || len(left.Revoked) != c.want {
					t.Fatalf("got %+v, %v; want %d kept and revoked keys", left, err, c.want)
				}
				if err := os.RemoveAll(m.cfg.Paths.NodeDir() + "/key_history.json"); err != nil {
					t.Fatal(err)
				}
			}

			m.cfg.Cluster = cluster.UUID{}
			left, _, err := New(m.cfg).DeleteKept(t.Context())
			if err != nil || left.NoOwnKey != (c.want > 0) || atomicfile.Exists(m.locateRevokedNote()) {
				t.Errorf("got %+v, %v; want a warning only for a revoked key, and no note", left, err)
			}
		})
	}
}
