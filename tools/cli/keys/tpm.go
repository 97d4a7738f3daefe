package keys

import (
	"context"
	"errors"
	"net/http"

	"rolekey/rpc"
	"rolekey/seal/tpm"
	"rolekey/tools/cli/core"
)

// enrollTPM asks the local masterd to encrypt its lock key with the TPM, so that this node unlocks
// itself after a reboot.
func enrollTPM(ctx context.Context, a *core.App) error {
	// Query masterd before calling tpm.Permit, so that a user who is not root, or not on a node, gets
	// the usual error message.
	if err := callMasterd(ctx, a, http.MethodGet, rpc.LocalEnrollTPM, nil, nil); err != nil {
		return err
	}

	revoke, err := tpm.Permit(a.Client.Layout)
	if err != nil {
		return err
	}
	defer revoke()

	if err := callMasterd(ctx, a, http.MethodPost, a.Client.AddReason(rpc.LocalEnrollTPM), struct{}{}, nil); err != nil {
		return err
	}
	a.PrintData("enrolled: the TPM has decrypted the lock key on trial, and unlocks this node after a reboot")
	return nil
}

// enrollNodes runs "unlock --enroll-tpm" on each of the nodes over SSH, from a workstation.
func enrollNodes(ctx context.Context, a *core.App, nodes []string) error {
	return visitNodes(a, nodes, "enrolled", func(node string) (string, error) {
		text, _, err := rootShell(ctx, node, "rolekey cluster unlock --enroll-tpm", nil)
		if err != nil {
			return "", err
		}
		if said := lastLine(text); said != "" {
			return said, nil
		}
		return "", errors.New("it has not confirmed the enrollment")
	})
}
