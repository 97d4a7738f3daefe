package release

import (
	"fmt"
	"os"

	"rolekey/internal/input/pubkeys"
	"rolekey/internal/sshparse"
)

// maxIdentitySize is far above the size of any private key.
const maxIdentitySize = 1 << 20

// CheckIdentity refuses a file that ssh would skip in batch mode, so that the user does not take a
// mistake here for nodes that are down.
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
	_, hasPassphrase := sshparse.InspectPrivateKey(text)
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
