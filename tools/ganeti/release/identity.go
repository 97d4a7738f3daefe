package release

import (
	"fmt"
	"os"

	"rolekey/internal/input/pubkeys"
)

// maxIdentitySize is the size limit in bytes for the private key file given with --identity. Real keys
// are much smaller.
const maxIdentitySize = 1 << 20

// CheckIdentity returns an error unless path is a private key file that ssh can use in batch mode. ssh
// would just skip an unusable file, and the failed logins would look to the user as if the nodes were
// down.
func CheckIdentity(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() || info.Size() > maxIdentitySize {
		return fmt.Errorf("%q is not the file of a private SSH key", path)
	}

	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	defer clear(text)

	_, hasPassphrase := pubkeys.InspectPrivateKey(text)
	switch {
	case !pubkeys.IsPrivate(text):
		return fmt.Errorf("%q has no private SSH key", path)
	case hasPassphrase:
		return fmt.Errorf("%q has a passphrase; load it into an agent with ssh-add, and leave out this option", path)
	case info.Mode().Perm()&0o077 != 0:
		return fmt.Errorf("other users can access %q, so ssh ignores it; give it mode 600", path)
	}
	return nil
}
