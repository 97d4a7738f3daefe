package state

import (
	"fmt"
	"strings"
	"unicode"

	"rolekey/candmap"
	"rolekey/internal/safetext"
)

// MaxKeyComment limits the comment of a person's SSH key, in bytes.
const MaxKeyComment = 128

// maxFingerprint limits the length of the fingerprints in Admin.Comments. A SHA256 fingerprint is
// shorter than this.
const maxFingerprint = 64

// CleanKeyComment converts the comment of an SSH key to the form that the state stores: one line of
// printable characters, cut to MaxKeyComment bytes.
func CleanKeyComment(text string) string {
	text = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, ""), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
	return strings.TrimSpace(safetext.CutToValidUTF8(text, MaxKeyComment))
}

// checkComments checks the number and the sizes of the comments of a's SSH keys. It does not check
// their characters, because releases may disagree on which ones are printable, and all replicas must
// reach the same result.
func (a *Admin) checkComments() error {
	if len(a.Comments) > candmap.MaxPersonKeys {
		return fmt.Errorf("administrator %s: more than %d comments of keys", a.Name, candmap.MaxPersonKeys)
	}
	for fingerprint, comment := range a.Comments {
		if len(fingerprint) > maxFingerprint || len(comment) > MaxKeyComment {
			return fmt.Errorf("administrator %s: the comment of a key has more than %d bytes", a.Name, MaxKeyComment)
		}
	}
	return nil
}
