package keys

import (
	"context"
	"errors"
	"net/http"

	"rolekey/internal/tpm"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/core"
)

// enrollTPM has this node seal its lock key with the TPM.
func enrollTPM(ctx context.Context, a *core.App) error {
	// Asking first gives the usual errors to those who are not root, or on no node.
	if err := askUnlock(ctx, a, http.MethodGet, rpc.LocalEnrollTPM, nil, nil); err != nil {
		return err
	}
	revoke, err := tpm.Permit(a.Client.Layout)
	if err != nil {
		return err
	}
	defer revoke()
	if err := askUnlock(ctx, a, http.MethodPost, rpc.LocalEnrollTPM, struct{}{}, nil); err != nil {
		return err
	}
	a.PrintData("enrolled: the TPM has decrypted the lock key on trial, and unlocks this node after a reboot")
	return nil
}

// enrollNodes enrolls nodes from a workstation, through ssh.
func enrollNodes(ctx context.Context, a *core.App, nodes []string) error {
	return visitNodes(a, nodes, "enrolled", func(node string) (string, error) {
		text, err := rootShell(ctx, node, "rolekey cluster unlock --enroll-tpm", nil)
		if err != nil {
			return "", err
		}
		if said := lastLine(text); said != "" {
			return said, nil
		}
		return "", errors.New("it has not confirmed the enrollment")
	})
}
