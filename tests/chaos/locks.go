package chaos

import (
	"bytes"
	"context"
	"encoding/hex"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"

	"rolekey/internal/paths"
	"rolekey/rpc"
	"rolekey/seal"
	"rolekey/tests/harness/lab"
)

// hasLockKey reports whether the keyring on the disk of a node is encrypted with a lock key.
func hasLockKey(node lab.Node) bool {
	_, locked, err := seal.LockID(paths.Layout{Root: node.Root}.Keyring())
	return err == nil && locked
}

// opensDisk reports whether a recipient key decrypts a file on the disk of a node to the lock key of
// its keyring. It needs no daemon, like somebody who has the disk.
func opensDisk(node lab.Node, recipient age.Identity) bool {
	at := paths.Layout{Root: node.Root}
	id, locked, err := seal.LockID(at.Keyring())
	if err != nil || !locked {
		return false
	}
	files, _ := filepath.Glob(at.UnlockDir() + "*/*") // also those of the next lock key; the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		key, err := readLockKey(file, recipient)
		return err == nil && key.ID() == id
	})
}

func readLockKey(file string, recipient age.Identity) (key seal.LockKey, err error) {
	sealed, err := os.ReadFile(file)
	if err != nil {
		return key, err
	}
	text, err := decrypt(sealed, recipient)
	if err != nil {
		return key, err
	}
	var of seal.Context // the text has the first bytes of the node's UUID, and no more is compared
	if _, err := hex.Decode(of.Node[:], []byte(strings.Split(text+"-", "-")[1])); err != nil {
		return key, err
	}
	return seal.ParseLockKey([]byte(text), of)
}

func decrypt(armored []byte, id age.Identity) (string, error) {
	plain, err := age.Decrypt(armor.NewReader(bytes.NewReader(armored)), id)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(plain)
	return string(text), err
}

// unlock does the same as gnt-cluster unlock. It succeeds on a candidate that is already unlocked, and
// fails on a node without a lock key.
func unlock(ctx context.Context, n Node, name string, id age.Identity) error {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	masterd := rpc.NewLocalClient(n.DialMasterd)
	defer masterd.Close()
	var sealed rpc.SealedLockKeys
	err := masterd.Do(ctx, http.MethodGet, rpc.LocalUnlock+"?name="+name, nil, &sealed)
	for _, c := range sealed.Copies {
		var key string
		if key, err = decrypt(c, id); err == nil {
			err = masterd.Do(ctx, http.MethodPost, rpc.LocalUnlock, rpc.UnlockRequest{Key: []byte(key)}, nil)
		}
		if err == nil {
			break
		}
	}
	return err
}
