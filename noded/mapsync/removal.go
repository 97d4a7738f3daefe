package mapsync

import (
	"context"
	"errors"
	"fmt"

	"rolekey/cluster"
	"rolekey/rpc"
)

// ErrRemoved indicates that a candidate with a more recent roster has rejected this node because that
// roster does not list it.
var ErrRemoved = errors.New("this node was removed")

// noteRefusal checks whether err, the error of a request to a candidate, shows that this node was
// removed from the cluster. If so, it records that and wraps err in ErrRemoved; otherwise it returns
// err. This is the only way in which a node that was removed while offline finds out.
func (f *Feed) noteRefusal(ctx context.Context, from cluster.NodeID, err error) error {
	if cluster.CodeOf(err) != cluster.CodeNotInRoster || (!f.refused.Load() && !f.confirmRemoval(ctx, from)) {
		return err
	}
	if !f.refused.Swap(true) {
		f.cfg.Changes.Ring()
	}
	return fmt.Errorf("%w: %w", ErrRemoved, err)
}

// confirmRemoval is called when a candidate has rejected this node as unknown. It reports whether this
// node was really removed from the candidate's roster. A candidate with an older map may simply not
// know this node yet, so confirmRemoval checks the candidate's map version. The candidate may also have
// caught up since the rejection, so confirmRemoval then checks that a new request is rejected too.
func (f *Feed) confirmRemoval(ctx context.Context, from cluster.NodeID) bool {
	var h rpc.HealthReply
	if f.callNoded(ctx, from, rpc.MethodHealth, "", &h) != nil || !f.mayBeRemovedAt(h.Version) {
		return false
	}
	err := f.callNoded(ctx, from, rpc.MethodMapGet, h.Version.String(), new(rpc.MapPull))
	return cluster.CodeOf(err) == cluster.CodeNotInRoster
}

// mayBeRemovedAt reports whether the map with the given version could have removed this node. Any newer
// map could. So could the map in force while its roster is missing, because nobody sends the roster to
// a removed node. The exception is when the map in force lists this node as a candidate.
func (f *Feed) mayBeRemovedAt(version cluster.Version) bool {
	v := f.cfg.Keeper.View()
	return version.Newer(v.At()) || (version == v.At() && !v.Complete() && !f.isCandidate())
}
