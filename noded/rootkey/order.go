package rootkey

import (
	"context"
	"errors"
	"slices"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// satisfiesOrder reports whether k meets the requirements of o, the master's request for an SSH key.
func (k Key) satisfiesOrder(o *rpc.SSHKeyOrder) bool {
	if k.Storage() != o.Storage {
		return false
	}
	if o.Shared != nil {
		return o.Shared.Equal(k.Public)
	}
	return sshkeys.IsOf(k.Public, o.SSHKeySpec) && !slices.ContainsFunc(o.Avoid, k.Public.Equal)
}

// Prepare generates the key that Order will need for the request o, which can take a minute. It does
// not change the set. It returns nil if o needs no newly generated key.
func (s *Set) Prepare(ctx context.Context, o *rpc.SSHKeyOrder, node cluster.NodeID) (*Draft, error) {
	if o == nil || o.Shared != nil || slices.ContainsFunc(s.refresh(), func(k Key) bool { return k.satisfiesOrder(o) }) {
		return nil, nil
	}
	return s.made.make(ctx, o.SSHKeySpec, node)
}

// Order ensures that the set has a key that satisfies the master's request o, and returns the public
// key. d is the result of Prepare, and the argument "listed" holds the keys that the map lists for this
// node. Repeating a request changes nothing.
//
// The request may be for a key that nodes share. If this node does not have it yet, Order returns a
// recipient key instead. The master then encrypts the shared key to that recipient, and repeats the
// request.
func (s *Set) Order(o rpc.SSHKeyOrder, c sshkeys.SealContext, listed []cluster.SSHKey, d *Draft) (key *cluster.SSHKey, recipient []byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	list, err := s.readKeys()
	if err != nil {
		return nil, nil, err
	}

	for _, k := range slices.Backward(list) {
		if k.satisfiesOrder(&o) {
			return &k.Public, nil, nil
		}
	}

	if o.Shared != nil && o.Sealed == nil {
		recipient, err = s.newRecipient()
		return nil, recipient, err
	}

	text, key, err := s.obtainOrderedKey(o, c, list, d)
	if err != nil {
		return nil, nil, err
	}
	if err := s.makeRoom(list, listed, c.Node); err != nil {
		return nil, nil, err
	}

	err = s.store(text, o.Storage, c.Node)
	list, lookErr := s.readKeys()
	// Never hand out the pregenerated key d again if it may have been stored, even if only some of its
	// files were written.
	if lookErr != nil || holdsKey(list, *key) {
		s.made.markTaken(d)
	}
	return key, nil, errors.Join(err, lookErr)
}

func holdsKey(list []Key, public cluster.SSHKey) bool {
	return slices.ContainsFunc(list, func(k Key) bool { return k.Public.Equal(public) })
}

// obtainOrderedKey returns the private and public key to store for the request o: the decrypted shared
// key, or else the pregenerated key d.
func (s *Set) obtainOrderedKey(o rpc.SSHKeyOrder, c sshkeys.SealContext, list []Key, d *Draft) (cluster.Secret, *cluster.SSHKey, error) {
	if o.Shared != nil {
		text, err := s.unseal(o, c)
		return text, o.Shared, err
	}
	if d == nil || holdsKey(list, d.key) {
		return cluster.Secret{}, nil, cluster.Errorf(cluster.CodeBusy, "this node's SSH keys were changed meanwhile: ask again")
	}
	return d.text, &d.key, nil
}

func (s *Set) newRecipient() ([]byte, error) {
	if s.recipient == nil {
		r, err := sshkeys.NewRecipient()
		if err != nil {
			return nil, err
		}
		s.recipient = r
	}
	return s.recipient.Public(), nil
}

func (s *Set) unseal(o rpc.SSHKeyOrder, c sshkeys.SealContext) (cluster.Secret, error) {
	if s.recipient == nil || string(s.recipient.Public()) != string(o.Sealed.Recipient) {
		return cluster.Secret{}, cluster.Errorf(cluster.CodeUnavailable,
			"the shared SSH key is sealed to another run of this node's noded").WithHint("the master asks again")
	}
	c.Key = *o.Shared
	return s.recipient.Open(o.Sealed.Sealed, c)
}

// makeRoom makes room for one more key, since the set holds at most two. If the set is full, makeRoom
// destroys one key: preferably a key that is missing from the map, or else the older key. The
// parameter list holds the keys in the set, and listed holds this node's keys in the map.
func (s *Set) makeRoom(list []Key, listed []cluster.SSHKey, node cluster.NodeID) error {
	if len(list) < 2 {
		return nil
	}
	victim := list[0]
	for _, k := range list {
		if !slices.ContainsFunc(listed, k.Public.Equal) {
			victim = k
			break
		}
	}
	_, problems := s.drop(func(k Key) bool { return k.Path == victim.Path && string(k.Public.Blob) == string(victim.Public.Blob) }, node)
	return errors.Join(problems...)
}

func (s *Set) store(text cluster.Secret, to cluster.SSHKeyStorage, node cluster.NodeID) error {
	if to != cluster.StorageAgent {
		return s.dir.Add(text, node)
	}
	signer, err := sshkeys.ParsePrivate(text)
	if err == nil {
		s.memory = append(s.memory, Key{Public: sshkeys.KeyOf(signer.PublicKey()), signer: signer, Changed: s.cfg.Now()})
	}
	return err
}

// Create generates and stores a key without a request from a master. It is used for the first key of a
// new cluster.
func (s *Set) Create(ctx context.Context, o rpc.SSHKeyOrder, node cluster.NodeID) (cluster.SSHKey, error) {
	d, err := s.Prepare(ctx, &o, node)
	if err != nil {
		return cluster.SSHKey{}, err
	}
	key, _, err := s.Order(o, sshkeys.SealContext{Node: node}, nil, d)
	if err != nil {
		return cluster.SSHKey{}, err
	}
	return *key, nil
}

// Ensure returns the public key of the key on disk, and first generates one of the default type if
// there is none. It is used where no kind of key is specified: in a restore from a backup.
func (s *Set) Ensure(node cluster.NodeID) (cluster.SSHKey, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, _, err := s.dir.Ensure(node)
	_, lookErr := s.readKeys()
	return key, errors.Join(err, lookErr)
}
