package mapsync

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// maxRing is the maximum number of gossip keys that a node holds.
const maxRing = 3

// keyring holds this node's gossip keys. The node sends with the first one and accepts
// all.
type keyring struct {
	path   string
	gossip *gossip.Gossip          // the gossip instance that uses the keys
	wanted func() []cluster.Digest // returns the digests of the keys in the roster, or nil if it has none

	changeMu sync.Mutex // serializes changes of the keys
	held     atomic.Pointer[[]cluster.Secret]
}

// readKeys reads the gossip keys from a file, where they are concatenated, gossip.KeySize bytes each.
func readKeys(path string) ([]cluster.Secret, error) {
	text, err := atomicfile.ReadSmall(path)
	if err == nil && (len(text) == 0 || len(text)%gossip.KeySize != 0 || len(text) > maxRing*gossip.KeySize) {
		err = errors.New("it is damaged or missing")
	}
	if err != nil {
		return nil, fmt.Errorf("read gossip key: %w", err)
	}
	var keys []cluster.Secret
	for key := range slices.Chunk(text, gossip.KeySize) {
		keys = append(keys, cluster.NewSecret(key))
	}
	return keys, nil
}

func digestsOf(keys []cluster.Secret) (out []cluster.Digest) {
	for _, k := range keys {
		out = append(out, cluster.DigestOf(k.Reveal()))
	}
	return out
}

func (r *keyring) listDigests() []cluster.Digest { return digestsOf(*r.held.Load()) }

// chooseKeys returns the keys that have the given digests, in the order of the digests. It looks for
// the keys in the parameter known.
func chooseKeys(wanted []cluster.Digest, known []cluster.Secret) (keys []cluster.Secret) {
	for _, d := range wanted {
		i := slices.Index(digestsOf(known), d)
		if i >= 0 {
			keys = append(keys, known[i])
		}
	}
	return keys
}

// selectKeys switches to the gossip keys that the roster lists. It looks for these keys among this
// node's current keys and in a reply from the master. The parameters one and all are the single key
// and the list of keys in that reply. A master below feature level 3 sends only the single key.
// That key is adopted if the roster lists no gossip keys.
func (r *keyring) selectKeys(one []byte, all [][]byte) error {
	r.changeMu.Lock()
	defer r.changeMu.Unlock()
	have := *r.held.Load()
	var known []cluster.Secret
	for _, k := range append(all[:len(all):len(all)], one) {
		if len(k) == gossip.KeySize {
			known = append(known, cluster.NewSecret(k))
		}
	}
	wanted := r.wanted()
	keys := chooseKeys(wanted, append(known, have...))
	if wanted == nil && len(known) > 0 && cluster.DigestOf(one) != digestsOf(have)[0] {
		// The old key stays accepted for a while, because other nodes may not have the new one yet.
		keys = []cluster.Secret{known[len(known)-1], have[0]}
	}
	if len(keys) == 0 {
		keys = have // without a new key, keep the old one
	}

	stored, _ := readKeys(r.path) // on an error, the file is rewritten below
	if slices.Equal(digestsOf(keys), digestsOf(have)) && slices.Equal(digestsOf(keys), digestsOf(stored)) {
		return nil
	}
	return r.useKeys(keys)
}

// useKeys activates the gossip keys and then saves them. In this order, a removed key stops being
// accepted even if the disk is full.
func (r *keyring) useKeys(keys []cluster.Secret) error {
	if err := r.gossip.Rekey(keys[0], keys[1:]...); err != nil {
		return err
	}
	var text bytes.Buffer
	for _, k := range keys {
		text.Write(k.Reveal())
	}
	if err := atomicfile.Write(r.path, text.Bytes(), atomicfile.Durable(0o600)); err != nil {
		return err
	}
	r.held.Store(&keys)
	return nil
}

// dropOld drops all gossip keys except the first, which this node sends with. It does nothing if the
// roster specifies the keys.
func (r *keyring) dropOld() error {
	r.changeMu.Lock()
	defer r.changeMu.Unlock()
	if keys := *r.held.Load(); r.wanted() == nil && len(keys) > 1 {
		return r.useKeys(keys[:1])
	}
	return nil
}
