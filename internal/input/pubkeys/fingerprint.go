package pubkeys

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"strings"
	"sync"
)

// Fingerprint identifies an SSH key in the format of ssh-keygen -l: "SHA256:" followed by base64, or
// "MD5:" followed by pairs of hexadecimal digits.
type Fingerprint string

var (
	sha256Form = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?i:SHA256:)?([A-Za-z0-9+/]{43})=?$`) })
	md5Form    = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?i)(?:MD5:)?((?:[0-9a-f]{2}:){15}[0-9a-f]{2}|[0-9a-f]{32})$`)
	})
)

// ParseFingerprint parses a SHA256 or MD5 fingerprint, with or without its prefix. If the fingerprint
// has a prefix or colons, it may be surrounded by other words, as in the output of ssh-keygen -l, sshd
// or Rolekey. ok is false unless text contains exactly one fingerprint.
func ParseFingerprint(text string) (f Fingerprint, ok bool) {
	if ContainsKey(text) {
		return "", false
	}

	words := strings.Fields(strings.Map(normalizeRune, text))
	for _, word := range words {
		found := parseFingerprintWord(strings.Trim(word, `"',()`))
		switch {
		case found == "", len(words) > 1 && !strings.Contains(word, ":"):
		case f != "":
			return "", false
		default:
			f = found
		}
	}
	return f, f != ""
}

func parseFingerprintWord(word string) Fingerprint {
	if m := sha256Form().FindStringSubmatch(word); m != nil {
		return Fingerprint("SHA256:" + m[1])
	}
	if m := md5Form().FindStringSubmatch(word); m != nil {
		sum, _ := hex.DecodeString(strings.ReplaceAll(m[1], ":", "")) // md5Form matches only valid hex
		return formatMD5(sum)
	}
	return ""
}

// Matches reports whether f is the fingerprint of blob, a key in SSH wire format.
func (f Fingerprint) Matches(blob []byte) bool {
	sha, md := sha256.Sum256(blob), md5.Sum(blob)
	return string(f) == "SHA256:"+base64.RawStdEncoding.EncodeToString(sha[:]) || f == formatMD5(md[:])
}

func formatMD5(sum []byte) Fingerprint {
	text := "MD5"
	for i := range sum {
		text += ":" + hex.EncodeToString(sum[i:i+1])
	}
	return Fingerprint(text)
}
