package entry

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

// installation is all that makes this machine a node. It is put together in a
// temporary folder, which becomes the node folder in one step.
type installation struct {
	id      identity.Identity
	cas     [][]byte // DER, of the authorities that are trusted
	server  []byte   // DER, of the certificate to serve with
	caller  []byte   // DER, of the certificate to call others with
	gossip  []byte
	first   candmap.Envelope // the map that is pinned
	chain   []candmap.Envelope
	docs    [][]byte
	older   []candmap.Envelope // maps before first, which others may need
	contact bool               // the keyserver is to be told of the first contact
}

// install verifies everything once more, writes it to the temporary folder and
// the map folder, and commits.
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

// verify checks the CA and the certificates against each other and the node.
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

// write puts everything but the map into the temporary folder. Install refuses
// certificates that do not fit the prepared keys.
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

// installMap makes the map folder anew. What an interrupted run left there is of
// no use.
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

// commit makes the temporary folder the node folder. An empty node folder may be
// there, from the installation of the package.
func (i *Installer) commit(tmp string) error {
	if err := atomicfile.SyncDir(tmp); err != nil {
		return err
	}

	// A node that lost its folder while it ran may have stored its term and other notes in a new one.
	dir := i.cfg.Paths.NodeDir()
	if atomicfile.Missing(filepath.Join(dir, identity.File)) && atomicfile.Missing(i.cfg.Paths.ServerKey()) {
		if err := eraseNotes(dir); err != nil {
			return fmt.Errorf("clear node directory: %w", err)
		}
	}

	if err := unix.Rename(tmp, dir); err != nil {
		return fmt.Errorf("install node directory %s: %w", dir, err)
	}
	if err := atomicfile.SyncDir(i.cfg.Paths.StateDir()); err != nil {
		return err
	}
	for _, name := range []string{requestFile, recoveryNote} {
		if err := atomicfile.Remove(filepath.Join(dir, name)); err != nil {
			i.cfg.Log.Warn("a file of the installation is left behind", zap.Error(err)) // it means nothing there
		}
	}
	return nil
}
