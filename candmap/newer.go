package candmap

import (
	"encoding/json"
	"regexp"
	"slices"
	"sync"

	"go.uber.org/zap"

	"rolekey/cluster"
)

// unreadable records that a Keeper has encountered a map or roster that it cannot decode, because the
// format is from a newer release.
type unreadable struct {
	held *Verified // the map in force when the unreadable document was seen; nil if there was none
	err  error
}

// NeedsUpgrade returns an error if this node cannot stay up to date with its cluster, because the saved
// map, the next map or the roster has the format of a newer release.
func (k *Keeper) NeedsUpgrade() error {
	if u := k.unreadable.Load(); u != nil && u.held == k.View().Map {
		return u.err
	}
	return nil
}

// recordNewerFormat reports whether err was caused by a document in the format of a newer release. If
// so, it records err. NeedsUpgrade then returns err for as long as the given map is in force.
func (k *Keeper) recordNewerFormat(held *Verified, err error) bool {
	if !cluster.IsNewerData(err) {
		return false
	}
	if before := k.unreadable.Swap(&unreadable{held, err}); before == nil || before.held != held {
		k.cfg.Log.Error("this node cannot follow its cluster", zap.Error(err))
	}
	return true
}

// recordNewerFormatMaps records that this node needs an upgrade if one of the received maps has the
// format of a newer release. Anybody may send maps. So such a map counts only if it is signed by the
// voters or recovery keys of the current map, the argument held.
func (k *Keeper) recordNewerFormatMaps(held *Verified, maps []Envelope) {
	i := slices.IndexFunc(maps, func(e Envelope) bool { return isLaterMapType(e.PayloadType) })
	if i >= 0 && maps[i].checkShape() == nil && held.own.hasEnoughSignatures(newProof(maps[i])) {
		k.recordNewerFormat(held, cluster.NewerDataErrorf("the cluster's map, of type %.64q,", maps[i].PayloadType))
	}
}

var mapTypeForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^application/vnd\.rolekey\.map\.v[1-9][0-9]*\+json$`)
})

func isLaterMapType(payloadType string) bool {
	return !IsMapType(payloadType) && mapTypeForm().MatchString(payloadType)
}

// isFromNewerRelease reports whether a saved map that failed to load was written by a newer release, as
// opposed to being damaged. That is the case if it has a later payload type, or if it cannot be decoded
// although the signatures of its voters are intact.
func isFromNewerRelease(saved []byte) bool {
	var env Envelope
	// Ignore the error: Unmarshal still fills in the fields that it can decode.
	_ = json.Unmarshal(saved, &env)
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
