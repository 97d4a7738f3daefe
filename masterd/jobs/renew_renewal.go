package jobs

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// renewal records what a renewal job must replace: the keys and certificates that existed when it
// began. This allows the job to be restarted at any point without replacing anything twice.
type renewal struct {
	Since    time.Time           `json:"since"`
	Node     cluster.NodeID      `json:"node,omitzero"`     // the node to renew; zero means all nodes
	SSH      []cluster.Digest    `json:"ssh,omitempty"`     // digests of the SSH public keys to replace
	SSHWas   *cluster.SSHKeySpec `json:"ssh_was,omitempty"` // previous SSH key type and size; nil if unchanged
	Gossip   []cluster.Digest    `json:"gossip,omitempty"`
	Signing  []cluster.Digest    `json:"signing,omitempty"`
	Services []cluster.Digest    `json:"services,omitempty"` // digests of the service CAs' root certificates to replace
	Rotation rotationOrder       `json:"rotation,omitzero"`
}

// noteKeys records the current keys in s as the ones that the renewal must replace.
func (n *renewal) noteKeys(s *state.State) {
	for _, k := range s.Shared {
		n.SSH = append(n.SSH, digestBlob(k.Public))
	}

	for _, c := range s.Candidates() {
		if !n.coversNode(c.UUID) {
			continue
		}
		for _, k := range c.Keys.SSH {
			if d := digestBlob(k); !slices.Contains(n.SSH, d) {
				n.SSH = append(n.SSH, d)
			}
		}
		n.Signing = append(n.Signing, cluster.DigestOf(c.Keys.Signing))
	}

	if HasAuthorities(s) {
		for _, a := range s.Grants.Authorities {
			for _, root := range a.Roots {
				n.Services = append(n.Services, cluster.DigestOf(root.Cert))
			}
		}
	}

	for _, a := range s.Grants.ListDormant() { // it may return before the job renews the service CAs
		n.Services = append(n.Services, cluster.DigestOf(a.NewestRoot().Cert))
	}

	for _, k := range s.GossipKeys() {
		n.Gossip = append(n.Gossip, cluster.DigestOf(k.Reveal()))
	}
}

// coversNode reports whether the renewal applies to node id.
func (n *renewal) coversNode(id cluster.NodeID) bool { return n.Node.IsZero() || n.Node == id }

func digestBlob(k cluster.SSHKey) cluster.Digest { return cluster.DigestOf(k.Blob) }

// listRetired returns the SSH keys that a rotation must remove.
func (left *checkpoint) listRetired(s *state.State) []cluster.SSHKey {
	old := slices.Clone(left.Retire)
	if left.Renew == nil {
		return old
	}

	known := roles.SharedSSHKeys(s)
	for _, n := range s.Candidates() {
		known = append(known, n.Keys.SSH...)
	}

	for _, k := range known {
		if slices.Contains(left.Renew.SSH, digestBlob(k)) && !roles.HasSSHKey(old, k) {
			old = append(old, k)
		}
	}
	return old
}

// lockRenews lists the renewal steps that replace the secrets that autolock protects on a candidate's
// disk.
var lockRenews = []roles.StepKind{stepRenewCA, stepRenewSigning, stepSSHKeys, stepRenewAuthorities, stepRenewRAPI}

// noteExposedKeys records the current keys in the job's checkpoint, so that renewExposedKeys can
// replace them later.
func noteExposedKeys(r *engine.Run, left *engine.Checkpoint) {
	s := r.State()
	exposed := &renewal{Since: findRenewalStart(s, r.Now()), Rotation: rotationOrder{Exposed: true}}
	exposed.noteKeys(s)
	left.AddNote(rotationNote{Renew: exposed})
}

// addExposedSSHStep appends a job step that replaces the SSH keys that noteExposedKeys has recorded.
func addExposedSSHStep(left *engine.Checkpoint) { left.AddStep(stepSSHKeys) }

// renewExposedKeys replaces the keys that noteExposedKeys has recorded. It runs after autolock has
// encrypted a candidate's data, because until then those keys could be read from that candidate's disk.
func renewExposedKeys(ctx context.Context, r *engine.Run, stored *engine.Checkpoint) error {
	s := r.State()
	left, err := readCheckpoint(stored)
	if err != nil {
		return err
	}

	for _, kind := range lockRenews {
		if kind == stepRenewRAPI && len(s.RAPI.Cert) > 0 {
			r.ReportWarning("rapi-key-known", nil, "The key of your own certificate for the remote API was readable on the disks",
				finding.RunInCluster("gnt-cluster renew-crypto --rapi-certificate FILE").WithCondition("to replace it"))
		} else if findPart(kind).checkRenewable(s, cluster.NodeID{}) == nil {
			err = errors.Join(err, renewOnePart(ctx, r, left, kind))
		}
	}
	return err
}
