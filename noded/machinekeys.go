package noded

import (
	"context"
	"path/filepath"

	"rolekey/cluster"
	"rolekey/internal/machinekey"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// keyProver proves to the master which keys root's ssh offers by default. It signs again only when
// a file changes, and keeps no private key.
type keyProver struct {
	claim  []byte
	turn   chan struct{}       // held while files are read, so that a file system that hangs holds one call only
	proofs map[string]keyProof // by the name of the file
}

// keyProof is what a file has yielded.
type keyProof struct {
	text      cluster.Digest
	key       cluster.SSHKey
	signature []byte // nil: the file has no key that can sign
	err       error  // why the file may have a key nevertheless
}

// newKeyProver returns the prover of a node.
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

// proveKeys returns the default keys in a home directory that can sign.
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
