package kubernetes

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"slices"
	"testing"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
)

// holder is a grant on a node.
type holder struct{ node, grant string }

// rotation watches the files of an authority's grants, and does not ask the master for the phase.
type rotation struct {
	*world
	former  *x509.Certificate
	holders []holder
}

// watchRotations must be called before the rotations begin. Without Kubernetes, the second has no holders.
func (w *world) watchRotations(t *testing.T) (etcd, kubernetes rotation) {
	etcd = w.watchRotation(t, holder{"node1", "etcd"}, holder{"node2", "etcd"}, holder{"node3", "etcd"}, holder{"node1", "etcdctl"})
	if !w.hasKubernetes {
		return etcd, rotation{world: w}
	}
	etcd.holders = append(etcd.holders, holder{"node1", "apiserver-etcd"})
	return etcd, w.watchRotation(t, holder{"node1", "apiserver"}, holder{"node1", "kube-admin"}, holder{"node1", "scheduler"},
		holder{"node1", "controller-manager"}, holder{"node2", "kubelet"}, holder{"node3", "kubelet"})
}

func (w *world) watchRotation(t *testing.T, holders ...holder) rotation {
	_, roots := w.readCertificates(t, holders[0])
	if len(roots) != 1 {
		t.Fatalf("%v trusts %d roots before a rotation", holders[0], len(roots))
	}
	return rotation{w, roots[0], holders}
}

func (w *world) readCertificates(t *testing.T, h holder) (own *x509.Certificate, roots []*x509.Certificate) {
	t.Helper()
	all := parseCertificates(t, w.must(t, h.node, fmt.Sprintf("cat %s%s/{cert,ca}.pem", grantsDir, h.grant)))
	return all[0], all[1:]
}

func parseCertificates(t *testing.T, text string) (list []*x509.Certificate) {
	t.Helper()
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		check(t, err)
		list = append(list, cert)
	}
	if len(list) == 0 {
		t.Fatalf("no certificate in:\n%s", text)
	}
	return list
}

// readPhase returns the phase of a holder's files, or nothing if the rotation has not reached them.
func (r rotation) readPhase(t *testing.T, h holder) grants.Phase {
	t.Helper()
	switch own, roots := r.readCertificates(t, h); {
	case !slices.ContainsFunc(roots, r.former.Equal):
		return grants.PhaseDrop
	case own.CheckSignatureFrom(r.former) != nil:
		return grants.PhaseIssue
	case len(roots) > 1:
		return grants.PhaseTrust
	}
	return ""
}

// awaitPhase waits until all holders have the files of a phase, and all units have loaded theirs.
func (r rotation) awaitPhase(t *testing.T, want grants.Phase) {
	t.Helper()
	for _, h := range r.holders {
		r.awaitFiles(t, h, want)
	}
	r.awaitUnits(t)
}

func (r rotation) awaitFiles(t *testing.T, h holder, want grants.Phase) {
	t.Helper()
	awaitCondition(t, func() string {
		if got := r.readPhase(t, h); got != want {
			return fmt.Sprintf("%v is in phase %q, want %q", h, got, want)
		}
		return ""
	})
}

func (w *world) readStatus(t *testing.T) (status wire.GrantsStatus) {
	t.Helper()
	r := w.run(t, "node1", "gnt-cluster grants status --json")
	if err := json.Unmarshal([]byte(r.Stdout), &status); err != nil {
		t.Fatalf("grants status: %v: %s", err, formatResult(r))
	}
	return status
}

// awaitUnits waits until all files are up to date and no restart is due.
func (w *world) awaitUnits(t *testing.T) {
	t.Helper()
	awaitCondition(t, func() string {
		for _, n := range w.readStatus(t).Nodes {
			if n.Error != "" || len(n.Reloads) > 0 || slices.ContainsFunc(n.Grants, func(g wire.GrantState) bool { return g.Status != wire.GrantOK }) {
				return fmt.Sprintf("%+v", n)
			}
		}
		return ""
	})
}

// awaitAutomaticRotations waits for their end. Each of their phases restarts the only API server, and
// between two phases no restart is due.
func (w *world) awaitAutomaticRotations(t *testing.T) {
	t.Helper()
	awaitCondition(t, func() string {
		for _, a := range w.readStatus(t).Authorities {
			if a.Renew == grants.RenewAutomatic && a.Rotation != nil {
				return fmt.Sprintf("%s: %+v", a.Name, *a.Rotation)
			}
		}
		return ""
	})
}

// awaitBlocked waits until the master has refused a node its turn to restart etcd.
func (w *world) awaitBlocked(t *testing.T, node string) {
	t.Helper()
	awaitCondition(t, func() string {
		for _, n := range w.readStatus(t).Nodes {
			if n.Node == node+".example.com" && slices.ContainsFunc(n.Reloads, func(r wire.GrantReload) bool { return r.Unit == etcdUnit && r.Blocked }) {
				return ""
			}
		}
		return "the restart on " + node + " is not blocked"
	})
}
