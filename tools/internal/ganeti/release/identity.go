package release

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/input/pubkeys"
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
	_, err = ssh.ParseRawPrivateKey(text) // other errors may be about types that only OpenSSH knows
	switch {
	case !pubkeys.IsPrivate(text):
		return fmt.Errorf("%q has no private SSH key", path)
	case errors.As(err, new(*ssh.PassphraseMissingError)):
		return fmt.Errorf("%q has a passphrase; load it into an agent with ssh-add, and leave out this option", path)
	case info.Mode().Perm()&0o077 != 0:
		return fmt.Errorf("other users can access %q, so ssh ignores it; give it mode 600", path)
	}
	return nil
}
