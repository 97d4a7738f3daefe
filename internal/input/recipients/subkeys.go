package recipients

import (
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

// subkey is a part of an OpenPGP key that can encrypt. That may be the primary key.
type subkey struct {
	openpgp.Key
	end time.Time // zero: never
}

func (s subkey) hasBegun(now time.Time) bool { return !now.Before(s.PublicKey.CreationTime) }

func (s subkey) hasEnded(now time.Time) bool { return !s.end.IsZero() && !now.Before(s.end) }

// outlasts reports whether s ends later than the other one.
func (s subkey) outlasts(other subkey) bool {
	return !other.end.IsZero() && (s.end.IsZero() || s.end.After(other.end))
}

// listSubkeys returns the parts that can encrypt and are not revoked, in the order in which gpg
// prefers them: the newest subkey first, the primary key last.
func listSubkeys(e *openpgp.Entity) (list []subkey) {
	// The library only tells which key it would choose. So it gets one at a time.
	offer := func(subkeys []openpgp.Subkey) {
		one := *e
		one.Subkeys = subkeys
		if key, err := one.EncryptionKeyWithError(time.Time{}, nil); err == nil && (key.PublicKey == e.PrimaryKey) == (subkeys == nil) {
			list = append(list, subkey{key, findEnd(e, key)})
		}
	}
	for i := range e.Subkeys {
		offer(e.Subkeys[i : i+1])
	}
	slices.SortStableFunc(list, func(a, b subkey) int { return b.PublicKey.CreationTime.Compare(a.PublicKey.CreationTime) })
	offer(nil)
	return list
}

// findEnd returns when the first of the signatures or keys expires that encryption needs.
func findEnd(e *openpgp.Entity, key openpgp.Key) (end time.Time) {
	limit := func(from time.Time, seconds *uint32) {
		if seconds == nil || *seconds == 0 {
			return
		}
		if at := from.Add(time.Duration(*seconds) * time.Second); end.IsZero() || at.Before(end) {
			end = at
		}
	}
	signatures := []*packet.Signature{key.PrimarySelfSignature}
	if direct, err := e.LatestValidDirectSignature(time.Time{}, nil); err == nil {
		signatures = append(signatures, direct)
	}
	for _, sig := range signatures {
		limit(e.PrimaryKey.CreationTime, sig.KeyLifetimeSecs)
		limit(sig.CreationTime, sig.SigLifetimeSecs)
	}
	limit(key.PublicKey.CreationTime, key.SelfSignature.KeyLifetimeSecs)
	limit(key.SelfSignature.CreationTime, key.SelfSignature.SigLifetimeSecs)
	return end
}

// findLongest returns the subkey that ends last.
func findLongest(list []subkey) subkey {
	longest := list[0]
	for _, s := range list {
		if s.outlasts(longest) {
			longest = s
		}
	}
	return longest
}

// chooseSubkey returns the preferred subkey that is valid at this time. If there is none, it
// returns the one that ends last: its owner can still decrypt with it.
func chooseSubkey(list []subkey, now time.Time) subkey {
	for _, s := range list {
		if s.hasBegun(now) && !s.hasEnded(now) {
			return s
		}
	}
	return findLongest(list)
}

// dropUnneeded returns the subkeys that chooseSubkey may return from this time on.
func dropUnneeded(list []subkey, now time.Time) (needed []subkey) {
	for _, s := range list {
		replaces := func(preferred subkey) bool { return preferred.hasBegun(now) && !s.outlasts(preferred) }
		if !s.hasEnded(now) && !slices.ContainsFunc(needed, replaces) {
			needed = append(needed, s)
		}
	}
	return needed
}

// withSubkeys returns the key with only these subkeys.
func (k pgpKey) withSubkeys(list ...subkey) pgpKey { return pgpKey{k.entity, k.name, list} }

// At returns the key as it is used at this time: an OpenPGP key has only the subkey left that
// gpg would choose. Expires stays that of the whole key.
func (r Recipient) At(now time.Time) Recipient {
	if r.Kind != OpenPGP {
		return r
	}
	chosen, err := guard(func() (Recipient, error) {
		key, err := readLine(r.Text)
		if err != nil {
			return r, err
		}
		return key.withSubkeys(chooseSubkey(key.subkeys, now)).makeRecipient()
	})
	if err == nil { // otherwise Encrypt reports it
		r.Text = chosen.Text
	}
	return r
}

// acceptSubkeys returns an OpenPGP key that has not expired with the subkeys that will be used,
// after a trial of each.
func acceptSubkeys(r Recipient, now time.Time) (Recipient, error) {
	key, err := readLine(r.Text)
	if err != nil {
		return Recipient{}, err
	}
	needed := dropUnneeded(key.subkeys, now)
	for _, s := range needed {
		one, err := key.withSubkeys(s).makeRecipient()
		if err == nil {
			err = one.try()
		}
		if err != nil {
			return Recipient{}, err
		}
	}
	return key.withSubkeys(needed...).makeRecipient()
}
