package backup

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/state"
)

// Readers lists the administrators who will be able to decrypt a backup, and those who will not.
type Readers struct {
	Keys  []recipients.Recipient
	Names []string // "NAME: KEY" for each element of Keys, for display
	Left  []string // "NAME: REASON" for each administrator whose key cannot be used
}

// Administrators returns the public keys in s to which a backup can be encrypted: the administrators'
// recipient keys and the cluster's unlock key. It skips keys that are unusable at the given time,
// administrators whose access has expired by then, and SSH keys that have stopped being logins. It returns
// an error if no key is left.
func Administrators(s *state.State, now time.Time) (Readers, error) {
	var out Readers
	registered := s.ListRegisteredRecipients()
	ended := s.FindEndedLogins(now, state.IdentifyLogins(registered)...)
	for _, r := range registered {
		name := r.Name
		if name == state.SharedRecipient {
			name = "the unlock key"
		}

		key, err := recipients.Load(r.Key, now)
		if _, ok := ended[key.Fingerprint]; ok {
			err = errors.New("the key is revoked, expired or suspended as a login")
		}
		if a := s.Admin(r.Name); a != nil && a.Expired(now) {
			err = errors.New("all access of this administrator has expired")
		}
		if err != nil {
			out.Left = append(out.Left, fmt.Sprintf("%s: %v", name, err))
			continue
		}

		out.Keys = append(out.Keys, key)
		out.Names = append(out.Names, fmt.Sprintf("%s: %s", name, key))
	}

	if len(out.Keys) == 0 {
		return out, cluster.Errorf(cluster.CodeConflict, "no administrator has a recipient key that can be used%s", leftOut(out.Left)).
			WithHint("gnt-cluster admin modify NAME --recipient KEY, or give --recipient")
	}
	return out, nil
}

// leftOut formats the descriptions of unusable keys as the suffix of an error message. It returns "" if
// keys is empty.
func leftOut(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	return ": " + strings.Join(keys, "; ")
}

// Encrypt returns a writer that encrypts data for all the given recipients. The output goes to w as a
// single file in the age encryption format.
//
// Because age does not support OpenPGP, one extra age key pair is generated for all OpenPGP recipients
// of the file. The private age key is encrypted to these recipients' OpenPGP keys, and stored in the
// file's header.
func Encrypt(w io.Writer, to []recipients.Recipient) (io.WriteCloser, error) {
	out, err := recipients.NewWriter(w, to)
	if err != nil {
		return nil, fmt.Errorf("encrypt backup: %w", err)
	}
	return out, nil
}

// OpenPGPMessage extracts the OpenPGP message from the header of an encrypted backup. A recipient with
// an OpenPGP key decrypts this message to get the age identity that decrypts the backup.
func OpenPGPMessage(r io.Reader) ([]byte, error) {
	message, err := recipients.FindSealedKey(r)
	switch {
	case errors.Is(err, recipients.ErrNoSealedKey):
		return nil, cluster.Errorf(cluster.CodeNotFound, "this backup is not encrypted to an OpenPGP key")
	case err != nil:
		return nil, cluster.Errorf(cluster.CodeBadFormat, "read the header of the backup: %v", err)
	}
	return message, nil
}
