package candmap

import (
	"encoding/json"
	"regexp"
	"slices"
	"sync"

	"go.uber.org/zap"

	"rolekey/internal/newer"
)

// unreadable is a map or a roster of a newer release that a keeper has met.
type unreadable struct {
	held *Verified // the map in force at that time; nil: none
	err  error
}

// NeedsUpgrade returns an error if this node cannot follow its cluster, because the map on its
// disk, the next map or the roster is from a newer release.
func (k *Keeper) NeedsUpgrade() error {
	if u := k.unreadable.Load(); u != nil && u.held == k.View().Map {
		return u.err
	}
	return nil
}

// noteNewer records err, if it is about a format of a newer release, for as long as held is in
// force. It reports whether it is.
func (k *Keeper) noteNewer(held *Verified, err error) bool {
	if !newer.Is(err) {
		return false
	}
	if before := k.unreadable.Swap(&unreadable{held, err}); before == nil || before.held != held {
		k.cfg.Log.Error("this node cannot follow its cluster", zap.Error(err))
	}
	return true
}

// noteNewerMaps records a delivered map that the voters of held signed, and that this release
// cannot read. Anybody may deliver maps, so those of others mean nothing.
func (k *Keeper) noteNewerMaps(held *Verified, maps []Envelope) {
	i := slices.IndexFunc(maps, func(e Envelope) bool { return isLaterMapType(e.PayloadType) })
	if i >= 0 && maps[i].checkShape() == nil && held.own.hasEnoughSignatures(newProof(maps[i])) {
		k.noteNewer(held, newer.Errorf("the cluster's map, of type %.64q,", maps[i].PayloadType))
	}
}

var mapTypeForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^application/vnd\.rolekey\.map\.v[1-9][0-9]*\+json$`)
})

func isLaterMapType(payloadType string) bool {
	return !IsMapType(payloadType) && mapTypeForm().MatchString(payloadType)
}

// isFromNewerRelease tells a saved map of a newer release from a damaged one. It has a later
// type, or it cannot be decoded although the signatures of its voters are intact.
func isFromNewerRelease(saved []byte) bool {
	var env Envelope
	_ = json.Unmarshal(saved, &env) // it keeps the members that it understands
	if isLaterMapType(env.PayloadType) {
		return true
	}
	var m Map
	if env.checkMap() != nil || json.Unmarshal(env.Payload, &m) != nil || !m.Authority().signedByVoters(newProof(env)) {
		return false
	}
	_, err := env.decodeMap()
	return err != nil
}
