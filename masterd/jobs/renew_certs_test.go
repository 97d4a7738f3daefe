package jobs

import (
	"context"
	"errors"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
	"rolekey/rpc"
)

// watchedMaster has a state and a clock, and tells when the clock is read.
type watchedMaster struct {
	engine.Master
	lab   *statetest.Lab
	onNow func()
}

func (m watchedMaster) State() *state.State { return m.lab.S }

func (m watchedMaster) Now() time.Time {
	m.onNow()
	return m.lab.Now
}

// foundCluster returns a cluster of n nodes whose authority can issue.
func foundCluster(t *testing.T, n int) *statetest.Lab {
	lab, g := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}, statetest.Genesis()
	ca, err := pki.NewCA(g.Cluster.UUID, g.Cluster.Name, statetest.Epoch)
	if err != nil {
		t.Fatal(err)
	}
	g.CA.Cert = ca.Cert.Raw
	if g.CA.Key, err = ca.MarshalKey(); err != nil {
		t.Fatal(err)
	}
	lab.Do(state.KindGenesis, g)
	for i := 2; i <= n; i++ {
		lab.Add(i)
	}
	return lab
}

// TestSuspensionStopsIssuing suspends a renewal in the turn of the second node of five. The answers
// have no requests, so each node that has had its turn is noted as missed.
func TestSuspensionStopsIssuing(t *testing.T) {
	lab, suspended := foundCluster(t, 5), errors.New("suspended")
	ctx, suspend := context.WithCancelCause(t.Context())
	defer suspend(nil)
	g := &certRotation{since: lab.Now, missed: map[cluster.NodeID]error{}}
	g.Run = &engine.Run{Master: watchedMaster{lab: lab, onNow: func() {
		if len(g.missed) == 1 {
			suspend(suspended)
		}
	}}}
	answers := map[cluster.NodeID]rpc.CertPrepareReply{}
	for id := range lab.S.Nodes {
		answers[id] = rpc.CertPrepareReply{}
	}
	if err := g.issueCerts(ctx, answers); !errors.Is(err, suspended) || len(g.missed) != 2 {
		t.Errorf("%d nodes have had their turn: %v", len(g.missed), err)
	}
}
