package enroll

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/noded/identity"
	"rolekey/pki"
)

// installation holds everything that must be written to disk to make this machine a node. The files are
// assembled in a temporary directory, which is then atomically renamed to the node directory.
type installation struct {
	id      identity.Identity
	cas     [][]byte // trusted CA certificates, in DER form
	server  []byte   // the node's TLS server certificate, in DER form
	caller  []byte   // the node's TLS client certificate, in DER form
	gossip  []byte
	first   candmap.Envelope // the initial map, which is trusted by its hash
	chain   []candmap.Envelope
	docs    [][]byte
	older   []candmap.Envelope // maps before the initial map, kept for other nodes that may need them
	contact bool               // the node must notify the master once it has joined
}

// install verifies the certificates of the given installation. It writes the maps to the map directory
// and the other files to the temporary directory tmp. It then renames tmp to the node directory.
func (i *Installer) install(ctx context.Context, tmp string, in installation) error {
	roots, err := in.verify(i.cfg.Now())
	if err != nil {
		return err
	}

	if err := i.cfg.Step("write"); err != nil {
		return err
	}
	if err := in.write(tmp, roots); err != nil {
		return err
	}

	if err := i.cfg.Step("map"); err != nil {
		return err
	}
	if err := i.installMap(ctx, in); err != nil {
		return err
	}

	if err := i.cfg.Step("commit"); err != nil {
		return err
	}
	return i.commit(tmp)
}

// verify checks that the CAs belong to the node's cluster, and that they issued both certificates to
// this node. It returns the parsed CA certificates.
func (in *installation) verify(now time.Time) (*pki.Roots, error) {
	roots, err := identity.RootsOf(in.cas)
	if err != nil {
		return nil, cluster.Errorf(cluster.CodeIdentityMismatch, "the CA certificate is not one: %v", err)
	}
	if roots.Cluster() != in.id.Cluster {
		return nil, cluster.Errorf(cluster.CodeIdentityMismatch, "the CA certificate is that of cluster %s, not of %s", roots.Cluster(), in.id.Cluster).
			WithHint("another cluster answered, or this one is misconfigured; find out which before you continue")
	}

	for _, c := range []struct {
		der  []byte
		kind pki.Kind
	}{{in.server, pki.KindServer}, {in.caller, pki.KindIdentity}} {
		cert, err := pki.ParseCertDER(c.der)
		if err != nil {
			return nil, err
		}

		got, err := pki.VerifyChain(roots, []*x509.Certificate{cert}, c.kind, now)
		if err != nil {
			return nil, err
		}
		if got.Node != in.id.Node {
			return nil, cluster.Errorf(cluster.CodeIdentityMismatch, "the %s certificate is that of node %s, not of %s", c.kind, got.Node, in.id.Node)
		}
	}

	return roots, nil
}

// write saves everything except the maps in the temporary directory tmp. It fails if the certificates
// do not match the keys that were prepared there.
func (in *installation) write(tmp string, roots *pki.Roots) error {
	if err := identity.Install(tmp, in.server, in.caller); err != nil {
		return err
	}

	if in.contact {
		if err := atomicfile.Write(filepath.Join(tmp, identity.ContactFile), nil, atomicfile.Durable(0o600)); err != nil {
			return err
		}
	}

	if err := atomicfile.Write(filepath.Join(tmp, GossipFile), in.gossip, atomicfile.Durable(0o600)); err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(tmp, "ca.pem"), roots.Encode(), atomicfile.Durable(0o644)); err != nil {
		return err
	}

	return in.id.Write(tmp)
}

// installMap recreates the map directory, and stores the installation's maps and roster there. Anything
// left by an interrupted installation is discarded.
func (i *Installer) installMap(ctx context.Context, in installation) error {
	if err := os.RemoveAll(i.cfg.Paths.MapDir()); err != nil {
		return fmt.Errorf("clear map directory: %w", err)
	}

	store, err := candmap.NewFileStore(i.cfg.Paths.MapDir())
	if err != nil {
		return err
	}
	k, err := candmap.NewKeeper(candmap.KeeperConfig{Cluster: in.id.Cluster, Store: store, Clocks: i.cfg.Clocks, Log: i.cfg.Log.Named("map")})
	if err != nil {
		return err
	}

	ack, err := k.Join(ctx, in.first, in.first.Hash(), in.chain, in.docs)
	if err != nil {
		return err
	}
	if !ack.Durable || len(ack.Missing) > 0 {
		return fmt.Errorf("store the map: %d roster documents missing, problems: %q", len(ack.Missing), ack.Problems)
	}

	if len(in.older) > 0 {
		if err := k.Fill(ctx, in.older); err != nil {
			i.cfg.Log.Warn("older maps are not kept here", zap.Error(err))
		}
	}

	return atomicfile.SyncDir(i.cfg.Paths.StateDir())
}

// commit renames the temporary directory tmp to the node directory. An empty node directory may already
// exist, created when the software package was installed.
func (i *Installer) commit(tmp string) error {
	if err := atomicfile.SyncDir(tmp); err != nil {
		return err
	}

	// Remove stray files that would make the rename fail. If the node directory was lost while noded
	// was running, noded may have recreated the directory to save its raft term and other state.
	dir := i.cfg.Paths.NodeDir()
	if atomicfile.Missing(filepath.Join(dir, identity.File)) && atomicfile.Missing(i.cfg.Paths.ServerKey()) {
		if err := eraseAllButIdentity(dir); err != nil {
			return fmt.Errorf("clear node directory: %w", err)
		}
	}

	if err := unix.Rename(tmp, dir); err != nil {
		return fmt.Errorf("install node directory %s: %w", dir, err)
	}
	if err := atomicfile.SyncDir(i.cfg.Paths.StateDir()); err != nil {
		return err
	}
	for _, name := range []string{requestFile, recoveryPublicFile} {
		if err := atomicfile.Remove(filepath.Join(dir, name)); err != nil {
			// This is harmless, because nothing looks for this file in the node directory.
			i.cfg.Log.Warn("a file of the installation is left behind", zap.Error(err))
		}
	}
	return nil
}
