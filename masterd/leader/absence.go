package leader

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/masterd/state"
)

// After an outage, a node needs answers from half of the online nodes; see candmap.Doubt. Until it has
// these answers, the node refuses any map that changes the voters or their signing keys. Such a refused
// map also blocks all later maps, including those that set the unresponsive nodes offline. So while the
// local noded lacks these answers, the master starts no such change on its own initiative.

var errTooFewAnswers = cluster.Errorf(cluster.CodeMapUnconfirmed,
	"the voters and their keys stay as they are, because fewer than half of the nodes have answered since an outage").
	WithHint("start the silent nodes, or set those without a vote offline")

// checkOwnNoded returns errTooFewAnswers if the local noded reports that it would refuse a change of
// the voters or their signing keys. noded refuses such changes after an outage, until enough other
// nodes have confirmed its map.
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

// changesSigners reports whether a command changes the voters or signing keys.
func changesSigners(body any) bool {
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
