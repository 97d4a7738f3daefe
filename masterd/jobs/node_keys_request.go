package jobs

import (
	"context"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// KeyRequest builds the request that tells n to create or keep its candidate keys according to the
// settings in s, including the shared SSH key if the map lists one. If cert is not empty, the node also
// installs that certificate.
func KeyRequest(s *state.State, n *state.Node, cert []byte) rpc.KeyCreateRequest {
	r := rpc.KeyCreateRequest{Incarnation: n.Incarnation, Certificate: cert, SSHSetup: s.Params.SSHSetup}
	if s.Params.SSHSetup {
		var shared *cluster.SSHKey
		if listed := roles.ListedSharedKeys(s); len(listed) > 0 {
			shared = &listed[len(listed)-1]
		}
		r.SSHKey = makeSSHOrder(s, shared, nil)
	}

	if n.Keys != nil {
		r.Signing = &rpc.SigningOrder{Keep: n.Keys.Signing}
	}

	if s.Lock.On {
		r.Lock = new(LockOrder(s))
	}
	return r
}

// LockOrder returns the autolock settings to send to a candidate: whether to lock its keyring, the key
// generation, and the recipients who can unlock it.
func LockOrder(s *state.State) rpc.LockOrder {
	o := rpc.LockOrder{On: s.Lock.On, Generation: s.Lock.Generation}
	for _, r := range s.Recipients() {
		o.Recipients = append(o.Recipients, rpc.LockRecipient{Name: r.Name, Key: r.Key})
	}
	return o
}

// AskKeys sends req to node n and returns the node's public keys. If the node lacks the shared SSH key,
// AskKeys sends that key in a second request. The private key leaves this machine only encrypted to the
// node.
func AskKeys(ctx context.Context, c KeyNodes, s *state.State, n *state.Node, req rpc.KeyCreateRequest) (rpc.CandidateKeys, error) {
	keys, err := c.KeyCreate(ctx, n.UUID, req)
	if err != nil || len(keys.Recipient) == 0 || req.SSHKey == nil || req.SSHKey.Shared == nil {
		return keys, err
	}

	if err := awaitProof(ctx, c, s, n); err != nil {
		return keys, err
	}

	again := *req.SSHKey
	if again.Sealed, err = sealShared(s, n, *again.Shared, keys.Recipient); err != nil {
		return keys, err
	}

	req.SSHKey = &again
	keys, err = c.KeyCreate(ctx, n.UUID, req)
	if err == nil && !roles.HasSSHKey(keys.SSH, *again.Shared) {
		err = fmt.Errorf("node %s does not take the shared SSH key", n.Name)
	}
	return keys, err
}

// KeyRemains returns an error if a node may still have keys after a request to destroy them. reply and err
// are the results of that request.
func KeyRemains(node cluster.Name, reply rpc.KeyDestroyReply, err error) error {
	if err != nil {
		return fmt.Errorf("node %s has not confirmed that its keys are destroyed; they open nothing any more: %w", node, err)
	}
	if len(reply.Problems) > 0 {
		return fmt.Errorf("node %s could not destroy all its keys, which open nothing any more: %s", node, strings.Join(reply.Problems, "; "))
	}
	return nil
}
