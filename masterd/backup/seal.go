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

// Readers are the administrators who can open a backup.
type Readers struct {
	Keys  []recipients.Recipient
	Names []string // of the administrators, with their keys
	Left  []string // why others cannot open it
}

// Administrators returns all administrators with a recipient key that is good at this time.
func Administrators(s *state.State, now time.Time) (Readers, error) {
	var out Readers
	for _, r := range s.Recipients() {
		name := r.Name
		if name == state.SharedRecipient {
			name = "the unlock key"
		}
		key, err := recipients.Load(r.Key, now)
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

// leftOut lists the keys that cannot be used, and why.
func leftOut(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	return ": " + strings.Join(keys, "; ")
}

// Encrypt encrypts what is written to all keys, as one file of age. OpenPGP keys share an age
// key that is made for this file. Its private half is in the header, encrypted to them.
func Encrypt(w io.Writer, to []recipients.Recipient) (io.WriteCloser, error) {
	out, err := recipients.NewWriter(w, to)
	if err != nil {
		return nil, fmt.Errorf("encrypt backup: %w", err)
	}
	return out, nil
}

// OpenPGPMessage returns the message in the header of a backup for people with OpenPGP keys.
// It holds the age identity that opens the backup.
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
