package tpm

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"rolekey/internal/paths"
)

// permitLife is how long the file created by Permit stays valid. The limit matters if the command that
// called Permit is killed before removing the file.
const permitLife = 5 * time.Minute

// permitPath returns the path of the file whose presence allows an enrollment. Only root can create
// this file.
func permitPath(at paths.Layout) string { return at.In("/run/rolekey-tpm.permit") }

// Permit allows masterd to enroll this machine for unlocking with the TPM, until the returned function
// is called or permitLife has passed. Permit needs root privileges, so masterd cannot enroll a machine
// on its own.
func Permit(at paths.Layout) (revoke func(), err error) {
	dir := filepath.Dir(CredentialPath(at))
	// Create the credential's directory here, because the sandboxed helper cannot. If Mkdir fails, the
	// helper reports the missing directory later.
	created := os.Mkdir(dir, 0o700) == nil

	revoke = func() {
		_ = os.Remove(permitPath(at)) // a leftover permit expires by itself
		if created {
			_ = os.Remove(dir) // succeeds only if the directory is still empty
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
