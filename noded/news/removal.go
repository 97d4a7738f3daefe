package news

import (
	"context"
	"errors"
	"fmt"

	"rolekey/cluster"
	"rolekey/rpc"
)

// ErrRemoved marks a refusal by a candidate that knows more than this node does.
var ErrRemoved = errors.New("this node was removed")

// noteRefusal records that candidates no longer know this node, and adds ErrRemoved to the
// error in that case. This is the only way in which a node that was removed while it was
// offline learns of it.
func (f *Feed) noteRefusal(ctx context.Context, from cluster.NodeID, err error) error {
	if cluster.CodeOf(err) != cluster.CodeNotInRoster || (!f.refused.Load() && !f.confirmRemoval(ctx, from)) {
		return err
	}
	if !f.refused.Swap(true) {
		f.cfg.Changes.Ring()
	}
	return fmt.Errorf("%w: %w", ErrRemoved, err)
}

// confirmRemoval reports whether a candidate refuses this node although it is not behind. One
// that is behind may not have heard of this node yet. It may also have caught up since its
// refusal, so it is asked again after it has told its version.
func (f *Feed) confirmRemoval(ctx context.Context, from cluster.NodeID) bool {
	var h rpc.HealthReply
	if f.callNoded(ctx, from, rpc.MethodHealth, "", &h) != nil || !f.mayBeRemovedAt(h.Version) {
		return false
	}
	err := f.callNoded(ctx, from, rpc.MethodMapGet, h.Version.String(), new(rpc.MapPull))
	return cluster.CodeOf(err) == cluster.CodeNotInRoster
}

// mayBeRemovedAt reports whether the roster of a version can lack this node. That includes the
// map in force as long as its roster is missing, because nobody gives it to a removed node.
func (f *Feed) mayBeRemovedAt(version cluster.Version) bool {
	v := f.cfg.Keeper.View()
	return version.Newer(v.At()) || (version == v.At() && !v.Complete() && !f.isCandidate())
}
