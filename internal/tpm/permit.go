package tpm

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"rolekey/internal/paths"
)

// permitLife bounds the permit of a command that was killed.
const permitLife = 5 * time.Minute

// permitPath is a file that only root can create.
func permitPath(at paths.Layout) string { return at.In("/run/rolekey-tpm.permit") }

// Permit lets masterd enroll this machine until revoke is called. Only root can call it, so
// masterd alone never enrolls a machine.
func Permit(at paths.Layout) (revoke func(), err error) {
	dir := filepath.Dir(CredentialPath(at))
	created := os.Mkdir(dir, 0o700) == nil // the helper's sandbox cannot; it reports a missing folder
	revoke = func() {
		_ = os.Remove(permitPath(at)) // it expires
		if created {
			_ = os.Remove(dir) // only if it is still empty
		}
	}
	if err := os.WriteFile(permitPath(at), nil, 0o600); err != nil {
		revoke()
		return nil, fmt.Errorf("permit the enrollment: %w", err)
	}
	return revoke, nil
}

func isPermitted(at paths.Layout) bool {
	info, err := os.Lstat(permitPath(at))
	return err == nil && time.Since(info.ModTime()).Abs() < permitLife
}
