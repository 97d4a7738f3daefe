package cli

import (
	"context"
	"errors"
	"net/http"

	"rolekey/internal/tpm"
	"rolekey/rpc"
)

// enrollTPM has this node seal its lock key with the TPM.
func (a *app) enrollTPM(ctx context.Context) error {
	// Asking first gives the usual errors to those who are not root, or on no node.
	if err := a.askUnlock(ctx, http.MethodGet, rpc.LocalEnrollTPM, nil, nil); err != nil {
		return err
	}
	revoke, err := tpm.Permit(a.client.Layout)
	if err != nil {
		return err
	}
	defer revoke()
	if err := a.askUnlock(ctx, http.MethodPost, rpc.LocalEnrollTPM, struct{}{}, nil); err != nil {
		return err
	}
	a.printData("enrolled: the TPM has decrypted the lock key on trial, and unlocks this node after a reboot")
	return nil
}

// enrollNodes enrolls nodes from a workstation, through ssh.
func (a *app) enrollNodes(ctx context.Context, nodes []string) error {
	return a.visitNodes(nodes, "enrolled", func(node string) (string, error) {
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
