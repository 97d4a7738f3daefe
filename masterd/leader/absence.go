package leader

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/masterd/state"
)

// After an outage, a node accepts no change of the voters or their signing keys until half of the online
// nodes have answered it; see candmap.Doubt. It would refuse all later maps, too, including those that
// set the silent nodes offline. So the master does not begin such a change by itself.

var errTooFewAnswers = cluster.Errorf(cluster.CodeMapUnconfirmed,
	"the voters and their keys stay as they are, because fewer than half of the nodes have answered since an outage").
	WithHint("start the silent nodes, or set those without a vote offline")

// checkOwnNoded returns an error if this node's noded says that it would refuse such a change.
func (l *Leader) checkOwnNoded(ctx context.Context) error {
	if c := l.Contact(l.cfg.Self); c.At.IsZero() || c.Ack.TooFewAnswers {
		ctx, cancel := slack.WithTimeout(ctx, pushTimeout)
		defer cancel()
		l.push.redeliverMap(ctx, l.cfg.Self, l.getPublishedMap().Envelope)
	}
	if l.Contact(l.cfg.Self).Ack.TooFewAnswers {
		return errTooFewAnswers
	}
	return nil
}

// changesAuthority reports whether a command changes the voters or signing keys.
func changesAuthority(body any) bool {
	switch c := body.(type) {
	case state.SetVoters:
		return true
	case state.NodeChange:
		return c.Voters != nil
	case state.NodesCerts:
		return slices.ContainsFunc(c.Certs, func(one state.NodeCerts) bool { return one.Kind == state.CertSigning })
	}
	return false
}
