package chaos

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/backup"
	"rolekey/rpc"
	"rolekey/tests/harness/vcluster"
)

// virtualSite is a Site in virtual time. It has no connections and no exit codes.
type virtualSite struct {
	*virtual
	owner *age.X25519Identity
}

// playVirtual carries out a script in virtual time.
func playVirtual(t *testing.T, p *Plan, s Script) (*Run, error) {
	return playVirtualWith(t, p, s, func(site Site) Site { return site })
}

// playVirtualWith is like playVirtual, but uses the site that wrap returns.
func playVirtualWith(t *testing.T, p *Plan, s Script, wrap func(Site) Site) (r *Run, err error) {
	// masterd holds a mutex while it encrypts its log again, and virtual time stops while a goroutine waits
	// for a mutex. So a delayed write would never end.
	if slices.ContainsFunc(s.Events, func(e Event) bool { return e.Kind == Autolock }) {
		p.syncs = nil
	}

	cryptotest.SetGlobalRandom(t, p.Seed)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(24 * time.Hour) // it begins with the year 2000, and maps have no earlier time
		owner := newIdentity(t)
		options := chooseOptions(p)
		options.Recovery = owner.Recipient().String()
		c := vcluster.New(t, p.Nodes, options)
		if r, err = Play(t.Context(), p, s, wrap(virtualSite{newVirtual(c), owner})); err != nil {
			t.Log(c.Log())
		}
	})
	return r, err
}

func (v virtualSite) Owner() *age.X25519Identity { return v.owner }

// Autolock implements Site.
func (v virtualSite) Autolock(Node) error {
	v.c.Lock(true)
	return nil
}

// Recover implements Site.
func (v virtualSite) Recover(node int) (string, error) {
	done, err := v.c.Nodes[node].Recover(v.owner)
	return strings.Join(done.Scopes, "\n"), err
}

// Backup implements Site.
func (v virtualSite) Backup(master Node) (func(int, bool) error, error) {
	plain, err := master.(virtualNode).ClearBackup(v.owner)
	return func(node int, withMaps bool) error { return v.restoreBackup(node, plain, withMaps) }, err
}

func (v virtualSite) restoreBackup(node int, plain []byte, withMaps bool) error {
	b, err := backup.Read(bytes.NewReader(plain))
	if err != nil {
		return err
	}
	n := v.c.Nodes[node]
	req := rpc.RestoreRequest{Cluster: b.Header.Cluster, Node: n.ID, Incarnation: b.State.NextIncarnation(n.ID), Name: n.Name, SSHSetup: true, Backup: plain}
	if withMaps {
		if req.Maps, req.Docs, err = readMaps(n); err != nil {
			return err
		}
	}
	n.Crash()
	n.Reinstall()
	n.Start()
	v.c.Await(vcluster.Limit, func() error {
		_, err := n.Restore(req, v.owner)
		return err
	})
	return nil
}

// readMaps reads what restore --maps takes from the map folder of a node: all maps, and the roster
// of the newest.
func readMaps(n *vcluster.Node) (maps []candmap.Envelope, docs [][]byte, err error) {
	store, err := candmap.NewFileStore(n.Paths().MapDir())
	if err != nil {
		return nil, nil, err
	}
	saved, err := store.Load()
	if err != nil {
		return nil, nil, err
	}
	current, err := candmap.ParseEnvelope(saved.Current)
	if err != nil {
		return nil, nil, err
	}
	newest, err := candmap.DecodeMap(current.Payload)
	if err != nil {
		return nil, nil, err
	}
	for _, l := range slices.SortedFunc(slices.Values(saved.Links), func(x, y candmap.Link) int { return x.At.Compare(y.At) }) {
		if env, err := store.Link(l); err == nil && newest.At().Newer(l.At) {
			maps = append(maps, env)
		}
	}
	_, err = candmap.AssembleRoster(newest.Roster, func(d cluster.Digest) []byte {
		doc, _ := store.Doc(d) // a missing one makes the roster incomplete
		docs = append(docs, doc)
		return doc
	})
	return append(maps, current), docs, err
}
