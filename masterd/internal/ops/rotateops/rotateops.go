// Package rotateops has the plans and steps that replace keys and certificates. Each rotation has
// safety rules of its own; see masterd/internal/ops/rotateops/README.rst.
package rotateops

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/roles"
)

// Operations binds the declarations to their plans.
var Operations = []engine.Operation{
	engine.Bind(ops.ClusterRenewCrypto, renewCrypto).OnResume(warnOfKnownKeys),
	engine.Bind(ops.ClusterRenewDue, planRenewDue),
	engine.Bind(ops.ClusterSSHKeys, planSSHKeys),
}

// Steps lists the rotations.
var Steps = []engine.Step{
	makePartStep(stepRenewCA),
	makePartStep(stepRenewCerts),
	makePartStep(stepRenewSigning),
	makePartStep(stepRenewGossip),
	makePartStep(StepRenewAuthorities),
	makePartStep(stepRenewRAPI),
	{Kind: stepSSHKeys, Run: runSSHStep, DryRun: "replace the SSH keys of the master candidates"},
	{Kind: stepRenewDue, Run: func(ctx context.Context, r *engine.Run, _ *engine.Checkpoint) error { return renewDue(ctx, r) }},
}

// rotationNote is what these steps need to know.
type rotationNote struct {
	Retire []cluster.SSHKey `json:"retire,omitempty"` // the keys that stepSSHKeys removes
	Now    bool             `json:"now,omitempty"`    // stepSSHKeys removes them without waiting for logins
	Renew  *renewal         `json:"renew,omitempty"`
}

// checkpoint is a checkpoint with its note.
type checkpoint struct {
	*engine.Checkpoint
	rotationNote
}

func readCheckpoint(left *engine.Checkpoint) (*checkpoint, error) {
	note, err := engine.ReadNote[rotationNote](left)
	return &checkpoint{left, note}, err
}

// makePartStep returns the step that renews one part.
func makePartStep(kind roles.StepKind) engine.Step {
	return engine.Step{Kind: kind, Run: func(ctx context.Context, r *engine.Run, stored *engine.Checkpoint) error {
		left, err := readCheckpoint(stored)
		if err != nil {
			return err
		}
		return renewOnePart(ctx, r, left, kind)
	}}
}

// runSSHStep replaces SSH keys, as a part of a renewal or after another change.
func runSSHStep(ctx context.Context, r *engine.Run, stored *engine.Checkpoint) error {
	left, err := readCheckpoint(stored)
	switch {
	case err != nil:
		return err
	case left.Renew != nil:
		return renewOnePart(ctx, r, left, stepSSHKeys)
	}
	return rotateSSHKeys(ctx, r, left)
}
