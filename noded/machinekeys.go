package noded

import (
	"context"
	"path/filepath"

	"rolekey/cluster"
	"rolekey/internal/machinekey"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// keyProver proves to the master which default SSH keys (~/.ssh/id_*) root has, by signing a claim with
// each key. It caches each signature until the key file changes, and does not retain the private keys.
type keyProver struct {
	claim  []byte
	turn   chan struct{}       // lock held while reading files, so that only one call can get stuck on a hung disk
	proofs map[string]keyProof // cached results, keyed by file name
}

// keyProof is the cached result of signing with one private key file.
type keyProof struct {
	text      cluster.Digest
	key       cluster.SSHKey
	signature []byte // nil if the file contains no key that can sign
	// err is the reason why signing failed. It is set only if ssh might still be able to use the key
	// file.
	err error
}

func newKeyProver(id cluster.UUID, node cluster.NodeID) *keyProver {
	return &keyProver{claim: machinekey.FormatClaim(id, node), turn: make(chan struct{}, 1), proofs: map[string]keyProof{}}
}

// newMachineKeysHandler returns the handler that proves which default keys root has.
func (m *member) newMachineKeysHandler() rpc.Handler {
	prover := newKeyProver(m.id.Cluster, m.id.Node)
	return func(ctx context.Context, _ *rpc.Request) (any, error) {
		account, err := m.sshd.Account()
		if err != nil {
			return nil, err
		}
		return prover.proveKeys(ctx, account.Home)
	}
}

// proveKeys signs p.claim with each usable default SSH key in home/.ssh, and returns the public keys
// with their signatures.
func (p *keyProver) proveKeys(ctx context.Context, home string) (rpc.MachineKeysReply, error) {
	out := rpc.MachineKeysReply{Keys: []rpc.MachineKey{}}
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return out, ctx.Err()
	}

	for _, name := range machinekey.ListDefaultFiles() {
		path := filepath.Join(home, ".ssh", name)
		text, err := machinekey.ReadFile(path)
		if err != nil {
			out.Problem = err.Error()
		} else if got := p.signOnce(name, text); got.signature != nil {
			out.Keys = append(out.Keys, rpc.MachineKey{Key: got.key, File: path, Signature: got.signature})
		} else if got.err != nil {
			out.Problem = path + ": " + got.err.Error()
		}
		clear(text)
	}

	return out, nil
}

func (p *keyProver) signOnce(name string, text []byte) keyProof {
	if digest := cluster.DigestOf(text); p.proofs[name].text != digest {
		public, signature, err := machinekey.Sign(text, p.claim)
		next := keyProof{text: digest, err: err}
		if signature != nil {
			next.key = sshkeys.KeyOf(public)
			next.signature = signature
		}
		p.proofs[name] = next
	}
	return p.proofs[name]
}
