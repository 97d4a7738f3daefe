package leader

import (
	"context"

	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/safetext"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// A node that did not answer when the feature level rose to cluster.MinFeatureLevel may return with an
// older release. Such a node is too old. It gets maps and beacons, so that it follows revocations as far as
// it can, but nothing that it answers is believed: every delivery to it counts as failed, and other calls
// are not sent. The error has the code cluster.CodeTooOld.
//
// So the acknowledgement in a Contact, and every other reply of a noded, comes from a release that this
// master works with.

// isTooOld reports whether a daemon has answered with a feature level that this master does not work
// with. Level 0 stands for no answer.
func isTooOld(level int) bool { return level > 0 && level < cluster.MinFeatureLevel }

// readLevel returns the highest feature level that a daemon supports. A reply without a level counts as
// level 1, because 0 stands for no answer.
func readLevel(v rpc.VersionReply) int { return max(v.Features, 1) }

// maxReleaseText limits the length of the name of a release, which a node supplies.
const maxReleaseText = 60

// askRelease asks a noded for its version, and returns an error if it is too old or does not answer.
func (p *pusher) askRelease(ctx context.Context, to rpc.Target) error {
	ctx, cancel := slack.WithTimeout(ctx, p.scaleTimeout(pushTimeout))
	defer cancel()

	v, err := p.call.VersionAt(ctx, to)
	if err != nil || !isTooOld(readLevel(v)) {
		return err
	}
	return cluster.Errorf(cluster.CodeTooOld, "its noded, release %s, is too old; upgrade rolekey on that node",
		safetext.Shorten(v.Software, maxReleaseText))
}

// checkAnswer takes the result of a delivery to node, ack or err. It returns err, unless the node is too
// old, or has acknowledged the delivery but does not give its version.
//
// It asks for the version only if the acknowledgement shows a release that is neither this master's nor
// the one in the node's Contact, or if the node cannot read what was delivered.
func (p *pusher) checkAnswer(ctx context.Context, node cluster.NodeID, ack rpc.MapAck, err error) error {
	switch cluster.CodeOf(err) {
	case "":
		c := p.contacts.getContact(node)
		isUnchanged := !c.At.IsZero() && !c.isTooOld() && ack.Software == c.Ack.Software
		if isUnchanged || ack.Software == buildinfo.Version() {
			return nil
		}
	case cluster.CodeUnsupportedFormat, cluster.CodeBadFormat, cluster.CodeBadSignature:
	default:
		return err
	}

	if found := p.askRelease(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}); err == nil || cluster.CodeOf(found) == cluster.CodeTooOld {
		return found
	}
	return err
}

// isTooOld reports whether the last delivery has shown that the node is too old.
func (c Contact) isTooOld() bool { return c.Failures > 0 && c.code == cluster.CodeTooOld }

// CheckRelease returns nil if this master may believe the replies of a node's noded. An implementation of
// Nodes must call it before each call to a noded, except for deliveries of maps and beacons and for the
// queries of the version and the time.
//
// Unless the node has acknowledged the last delivery, CheckRelease asks it for its version. The error then
// has the code cluster.CodeTooOld, or says why the node does not answer.
func (l *Leader) CheckRelease(ctx context.Context, node cluster.NodeID) error {
	c := l.Contact(node)
	if !c.At.IsZero() && c.Failures == 0 {
		return nil
	}

	err := l.push.askRelease(ctx, rpc.Target{Node: node, Daemon: rpc.Noded})
	switch {
	case cluster.CodeOf(err) == cluster.CodeTooOld:
		l.push.contacts.noteFailure(node, err, l.push.now())
	case err == nil && c.isTooOld():
		l.push.redeliverMap(ctx, node, l.getPublishedMap().Envelope) // the node was upgraded; update its Contact
	}
	return err
}
