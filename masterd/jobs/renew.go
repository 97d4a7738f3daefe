package jobs

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
)

// The code in renew*.go implements the job operations and steps that replace keys and certificates. A
// renewal consists of parts, each of which is a job step that replaces one kind of key. Each kind has
// its own safety rules; see masterd/jobs/README.rst.

// renewalOperations binds each renewal operation that package ops declares to the function that implements it.
var renewalOperations = []engine.Operation{
	engine.Bind(ops.ClusterRenewCrypto, renewCrypto).OnResume(warnOfKnownKeys),
	engine.Bind(ops.ClusterRenewDue, planRenewDue),
	engine.Bind(ops.ClusterSSHKeys, planSSHKeys),
}

// renewalSteps lists the job steps that replace keys and certificates.
var renewalSteps = []engine.Step{
	makePartStep(stepRenewCA),
	makePartStep(stepRenewCerts),
	makePartStep(stepRenewSigning),
	makePartStep(stepRenewGossip),
	makePartStep(stepRenewAuthorities),
	makePartStep(stepRenewRAPI),
	{Kind: stepSSHKeys, Run: runSSHStep, DryRun: "replace the SSH keys of the master candidates"},
	{Kind: stepRenewDue, Run: func(ctx context.Context, r *engine.Run, _ *engine.Checkpoint) error { return renewDue(ctx, r) }},
}

// rotationNote is the data that this package's job steps keep in the job's checkpoint.
type rotationNote struct {
	Retire []cluster.SSHKey `json:"retire,omitempty"` // the keys that stepSSHKeys removes
	Now    bool             `json:"now,omitempty"`    // if true, remove old SSH keys without waiting for logins in progress
	Renew  *renewal         `json:"renew,omitempty"`

	// Replaces holds the digests of the candidates' SSH keys before a change of the settings. A job
	// that began below feature level 13 lacks them. See listReplacedSSHKeys.
	Replaces []cluster.Digest `json:"replaces,omitempty"`
}

// checkpoint combines a job's checkpoint with the rotationNote that is stored in it.
type checkpoint struct {
	*engine.Checkpoint
	rotationNote
}

func readCheckpoint(left *engine.Checkpoint) (*checkpoint, error) {
	note, err := engine.ReadNote[rotationNote](left)
	return &checkpoint{left, note}, err
}

// makePartStep returns the job step that renews one kind of key or certificate (see renewParts).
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
