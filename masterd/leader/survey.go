package leader

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/internal/access"
)

// SurveyNodes implements access.Prover. The job has just sent its map to all nodes that are online, so
// one whose last delivery has failed gets no second wait. An offline node holds up no change.
func (w worker) SurveyNodes(ctx context.Context, except []cluster.NodeID) {
	l, st := w.l, w.State()
	online, offline := map[cluster.NodeID]access.Questions{}, map[cluster.NodeID]access.Questions{}
	for id, n := range st.Nodes {
		switch {
		case slices.Contains(except, id) || l.push.contacts.getContact(id).Failures > 0:
		case n.Flags.Offline:
			offline[id] = access.Questions{Report: true, Search: true}
		default:
			online[id] = access.Questions{Report: true, Search: true}
		}
	}
	var both task.Fanout
	both.Go(func() {
		briefly, cancel := slack.WithTimeout(ctx, givenUpTimeout)
		defer cancel()
		l.askNodes(briefly, st, offline)
	})
	l.askNodes(ctx, st, online)
	both.Wait()
	l.storeConfirmations(ctx)
}

// ProveLoss implements access.Prover.
func (w worker) ProveLoss(loss access.Loss) access.Proof {
	return access.ProveLoss(w.l.observeAccess(), loss)
}
