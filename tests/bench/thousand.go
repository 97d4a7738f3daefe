package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"rolekey/candmap"
	"rolekey/internal/paths"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
	"rolekey/seal"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// many is the number of nodes in the state of the large cluster.
const many = 1000

// thousand measures masterd with a thousand nodes in its state. Only masterd's own node is real.
// The others are offline, so they need space in the state, but no connections. The state is the
// result of their admissions and of as many finished jobs. It is stored as a snapshot of
// masterd's own format.
func (b *bench) thousand(ctx context.Context) error {
	if err := b.c.Stop(ctx, b.master.Name); err != nil {
		return err
	}
	if err := populate(b.master); err != nil {
		return fmt.Errorf("fill state: %w", err)
	}
	var idle, busy, changes []float64
	for range max(1, b.rounds/3) {
		if err := b.c.Kill(ctx, b.master.Name, lab.Masterd); err != nil {
			return err
		}
		if err := b.c.Start(ctx, b.master.Name); err != nil {
			return err
		}
		if err := b.settleMaster(ctx); err != nil {
			return err
		}
		if err := b.masterRSS(ctx, &idle); err != nil {
			return err
		}
		if err := b.changeRoster(ctx, &changes); err != nil {
			return err
		}
		if err := b.masterRSS(ctx, &busy); err != nil {
			return err
		}
	}
	show("masterd, resident memory, 1000 nodes in the state, idle", "MiB", idle)
	show("the same after changes of the roster", "MiB", busy)
	show("a change of the roster of 1000, on one candidate", "ms", changes)
	return nil
}

// changeRoster changes the entry of the master's node in the roster several times.
func (b *bench) changeRoster(ctx context.Context, times *[]float64) error {
	r := kit.NewRAPI(b.master)
	defer r.Close()
	for i := range max(2, b.rounds) {
		start := time.Now()
		job, err := r.Modify(ctx, b.master.Name, map[string]bool{"vm_capable": i%2 == 1})
		if err == nil {
			err = r.Wait(ctx, job)
		}
		if err != nil {
			return err
		}
		*times = append(*times, ms(time.Since(start)))
	}
	return nil
}

// settleMaster waits until the master is ready and has published its map.
func (b *bench) settleMaster(ctx context.Context) error {
	if _, _, err := b.c.AwaitMaster(ctx, patience, ""); err != nil {
		return err
	}
	_, err := kit.Until(ctx, patience, func(ctx context.Context) error {
		m, err := b.c.ReadMap(ctx, b.master.Name)
		if err != nil {
			return err
		}
		for _, n := range m.Nodes {
			if n.Name == b.master.Name && n.Hash == m.Hash && n.Fresh && len(m.Nodes) == many {
				return nil
			}
		}
		return errors.New("the master's node does not hold the newest map")
	})
	return err
}

func (b *bench) masterRSS(ctx context.Context, into *[]float64) error {
	// why-sleep: this measures an idle daemon.
	time.Sleep(idle)
	n, err := b.c.Node(ctx, b.master.Name)
	if err != nil {
		return err
	}
	rss, err := kit.RSS(n.PIDs.Masterd)
	*into = append(*into, float64(rss)/(1<<20))
	return err
}

// populate adds nodes to the state of a masterd that is not running.
func populate(n lab.Node) error {
	loot, err := kit.Steal(n)
	if err != nil {
		return err
	}
	at := paths.Layout{Root: n.Root}
	return kit.EditState(at, seal.Context{Cluster: loot.Cluster, Node: loot.ID, Incarnation: loot.Incarnation}, grown1000)
}

// grown1000 returns the state of a cluster with a thousand nodes.
func grown1000(st *state.State) (_ *state.State, err error) {
	defer func() {
		if p := recover(); p != nil { // of a refused command
			err = fmt.Errorf("%v", p)
		}
	}()
	ca, err := pki.NewCA(st.Cluster.UUID, st.Cluster.Name, time.Now())
	if err != nil {
		return nil, err
	}
	l := &statetest.Lab{TB: refused{}, S: st, Term: st.MasterTerm}
	for i := 2; len(l.S.Nodes) < many; i++ {
		if err := admit(l, ca, i); err != nil {
			return nil, err
		}
	}
	return l.S, nil
}

// refused converts the failure of a test to an error.
type refused struct{}

func (refused) Helper()                           {}
func (refused) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// admit adds one node with certificates of the real size, sets it offline, and adds a finished job.
func admit(l *statetest.Lab, ca *pki.CA, i int) error {
	do := func(kind string, body any) state.Result {
		l.Now = candmap.Stamp(time.Now().Add(-2 * time.Second)) // the Lab adds 1 to this
		res := l.Do(kind, body)
		l.Log = nil
		return res
	}
	l.Now = candmap.Stamp(time.Now().Add(-time.Second))
	n, rec := statetest.Node(i), l.Record(i)
	for kind, cert := range map[pki.Kind]*[]byte{pki.KindServer: &n.ServerCert, pki.KindIdentity: &n.IdentityCert} {
		der, err := ca.Issue(pki.Request{Kind: kind, Node: n.Node, Name: n.Name, Addresses: n.Addresses, PublicKey: ca.Cert.PublicKey}, time.Now())
		if err != nil {
			return err
		}
		*cert = der
	}
	do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: rec})
	n.Record, n.Incarnation = rec.ID, l.S.NextIncarnation(n.Node)
	do(state.KindNodeAdmit, n)
	do(state.KindJoinTokenSpent, state.JoinTokenSpent{ID: rec.ID, Identity: n.Identity})
	op := json.RawMessage(fmt.Sprintf(`{"OP_ID":"OP_NODE_SET_PARAMS","node_name":%q,"offline":true}`, n.Name))
	job := do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{op}, Summary: []string{"NODE_SET_PARAMS(" + string(n.Name) + ")"}}).JobID
	end := state.JobUpdate{
		ID: job, Status: state.JobSuccess, OpStatus: []state.JobStatus{state.JobSuccess}, OpResult: []json.RawMessage{json.RawMessage(`[["offline","true"]]`)},
		Progress: []string{"effective on 1 of 1 nodes"},
	}
	do(state.KindNodeChange, state.NodeChange{Node: n.Node, Flags: &state.FlagPatch{Offline: new(true)}, Job: &end})
	return nil
}
