package noded

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// keyProver proves to the master which default SSH keys (~/.ssh/id_*) root has, by signing a claim with
// each key. It caches each signature until the key file changes, and does not retain the private keys.
type keyProver struct {
	claim    []byte
	readLock chan struct{}       // lock held while reading files, so that only one call can get stuck on a hung disk
	proofs   map[string]keyProof // cached results, keyed by path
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
	return &keyProver{claim: sshkeys.FormatMachineKeyClaim(id, node), readLock: make(chan struct{}, 1), proofs: map[string]keyProof{}}
}

// newMachineKeysHandler returns the handler that proves which default keys root and the managed
// account have.
func (m *member) newMachineKeysHandler() rpc.Handler {
	prover := newKeyProver(m.id.Cluster, m.id.Node)
	return func(ctx context.Context, _ *rpc.Request) (any, error) {
		account, err := m.sshd.Account()
		if err != nil {
			return nil, err
		}

		rootHome, err := findRootHome(m.cfg.Paths)
		if err != nil {
			return nil, err
		}
		return prover.proveKeys(ctx, slices.Compact([]string{filepath.Clean(account.Home), rootHome})...)
	}
}

// findRootHome returns the home directory of the user that noded runs as, which is root outside
// development clusters. Root's keys belong to the machine even if noded manages a shared account.
func findRootHome(layout paths.Layout) (string, error) {
	if layout.Root != "" {
		return layout.RootHome(), nil
	}

	u, err := user.LookupId(strconv.Itoa(os.Geteuid()))
	if err != nil {
		return "", fmt.Errorf("find root's home directory: %w", err)
	}
	return filepath.Clean(u.HomeDir), nil
}

// proveKeys signs p.claim with each usable default SSH key in the .ssh folders of homes, and returns
// the public keys with their signatures.
func (p *keyProver) proveKeys(ctx context.Context, homes ...string) (rpc.MachineKeysReply, error) {
	out := rpc.MachineKeysReply{Keys: []rpc.MachineKey{}}
	select {
	case p.readLock <- struct{}{}:
		defer func() { <-p.readLock }()
	case <-ctx.Done():
		return out, ctx.Err()
	}

	for _, home := range homes {
		for _, name := range sshkeys.ListMachineKeyFiles() {
			p.proveFile(filepath.Join(home, ".ssh", name), &out)
		}
	}
	return out, nil
}

// proveFile adds the key in the file at path to out, or the reason why it cannot be proved.
func (p *keyProver) proveFile(path string, out *rpc.MachineKeysReply) {
	text, err := sshkeys.ReadMachineKeyFile(path)
	defer clear(text)

	if err != nil {
		out.Problem = err.Error()
	} else if got := p.signOnce(path, text); got.signature != nil {
		out.Keys = append(out.Keys, rpc.MachineKey{Key: got.key, File: path, Signature: got.signature})
	} else if got.err != nil {
		out.Problem = path + ": " + got.err.Error()
	}
}

func (p *keyProver) signOnce(path string, text []byte) keyProof {
	if digest := cluster.DigestOf(text); p.proofs[path].text != digest {
		public, signature, err := sshkeys.SignMachineKeyClaim(text, p.claim)
		next := keyProof{text: digest, err: err}
		if signature != nil {
			next.key = sshkeys.KeyOf(public)
			next.signature = signature
		}
		p.proofs[path] = next
	}
	return p.proofs[path]
}
