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

// maxFingerprint is more than the length of a SHA256 fingerprint.
const maxFingerprint = 64

// CleanKeyComment returns a comment as the state keeps it: one line of printable characters,
// cut to MaxKeyComment bytes.
func CleanKeyComment(text string) string {
	text = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, ""), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
	return strings.TrimSpace(safetext.CutToValidUTF8(text, MaxKeyComment))
}

// checkComments checks sizes only: which characters are printable depends on the release, and
// every replica must decide alike.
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
