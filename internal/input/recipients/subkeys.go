package recipients

import (
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

// subkey is an encryption-capable component of an OpenPGP key: a subkey, or the primary key itself.
type subkey struct {
	openpgp.Key
	end time.Time // expiry time; zero if the subkey never expires
}

func (s subkey) hasBegun(now time.Time) bool { return !now.Before(s.PublicKey.CreationTime) }

func (s subkey) hasExpired(now time.Time) bool { return !s.end.IsZero() && !now.Before(s.end) }

// outlasts reports whether s expires later than other.
func (s subkey) outlasts(other subkey) bool {
	return !other.end.IsZero() && (s.end.IsZero() || s.end.After(other.end))
}

// listSubkeys returns the keys of e that can encrypt and are not revoked, in the order in which gpg
// prefers them: the newest subkey first, the primary key last.
func listSubkeys(e *openpgp.Entity) (list []subkey) {
	// The library cannot list the usable subkeys; it only returns the one that it would choose. So test
	// each subkey separately, on a copy of e from which all other subkeys are removed.
	offer := func(subkeys []openpgp.Subkey) {
		one := *e
		one.Subkeys = subkeys
		if key, err := one.EncryptionKeyWithError(time.Time{}, nil); err == nil && (key.PublicKey == e.PrimaryKey) == (subkeys == nil) {
			list = append(list, subkey{key, findExpiry(e, key)})
		}
	}

	for i := range e.Subkeys {
		offer(e.Subkeys[i : i+1])
	}
	slices.SortStableFunc(list, func(a, b subkey) int { return b.PublicKey.CreationTime.Compare(a.PublicKey.CreationTime) })
	offer(nil)
	return list
}

// findExpiry returns when key stops being usable for encryption: the earliest expiry of the key itself,
// the primary key of e, and their self-signatures. It returns the zero time if none of them expires.
func findExpiry(e *openpgp.Entity, key openpgp.Key) (end time.Time) {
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

// findLongest returns the subkey that expires last. list must not be empty.
func findLongest(list []subkey) subkey {
	longest := list[0]
	for _, s := range list {
		if s.outlasts(longest) {
			longest = s
		}
	}
	return longest
}

// chooseSubkey returns the first subkey in list that is valid at now. If none is valid, it returns the
// one that expires last, since the owner can still decrypt with it.
func chooseSubkey(list []subkey, now time.Time) subkey {
	for _, s := range list {
		if s.hasBegun(now) && !s.hasExpired(now) {
			return s
		}
	}
	return findLongest(list)
}

// dropUnneeded returns the subkeys that chooseSubkey could pick at the given time or later. It drops
// expired subkeys. It also drops a subkey if a more preferred one is already valid and lasts at least
// as long.
func dropUnneeded(list []subkey, now time.Time) (needed []subkey) {
	for _, s := range list {
		replaces := func(preferred subkey) bool { return preferred.hasBegun(now) && !s.outlasts(preferred) }
		if !s.hasExpired(now) && !slices.ContainsFunc(needed, replaces) {
			needed = append(needed, s)
		}
	}
	return needed
}

// withSubkeys returns a copy of k that has only the subkeys in list.
func (k pgpKey) withSubkeys(list ...subkey) pgpKey { return pgpKey{k.entity, k.name, list} }

// At returns r prepared for encryption at the time now. An OpenPGP key is reduced to the subkey that
// gpg would choose, while Expires still describes the whole key. Other kinds of keys are returned
// unchanged.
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
	if err == nil { // on error keep r unchanged; Encrypt will report the problem
		r.Text = chosen.Text
	}
	return r
}

// acceptSubkeys reduces r, an unexpired OpenPGP key, to the subkeys that may be used from now on. It
// returns an error if a trial encryption to any of them fails.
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
