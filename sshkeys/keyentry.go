package sshkeys

import (
	"bytes"
	"encoding/base64"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
)

// keyEntry is a line of authorized_keys that holds a key.
type keyEntry struct {
	text    string // without blanks around it
	options []string
	key     cluster.SSHKey // in its canonical encoding
	comment string
	usual   bool // the key is spelled as ssh-keygen does it, which every sshd reads
}

// readEntry reads a line of authorized_keys as sshd does: a key, or options and a key. It
// checks neither, and knows every type, also those that Rolekey does not write.
func readEntry(raw []byte) (e keyEntry, ok bool) {
	raw, _, _ = bytes.Cut(raw, []byte{0}) // sshd's lines end at a NUL
	text := strings.TrimRight(strings.TrimLeft(string(raw), " \t"), blanks)
	if strings.HasPrefix(text, "#") {
		return e, false
	}
	if e, ok = readKey(text); !ok {
		options, rest, _ := cutOptions(text)
		e, ok = readKey(strings.TrimLeft(rest, " \t"))
		e.options = options
	}
	e.text = text
	return e, ok
}

// ignoredInBase64 removes the white space that ends no word for sshd, and that its decoder skips.
var ignoredInBase64 = strings.NewReplacer("\r", "", "\v", "", "\f", "")

// readKey reads "type base64 comment". The comment may be missing, or have blanks.
func readKey(text string) (e keyEntry, ok bool) {
	kind, rest := cutWord(text)
	encoded, comment := cutWord(rest)
	blob, err := base64.StdEncoding.DecodeString(ignoredInBase64.Replace(encoded))
	if err != nil {
		return e, false
	}
	key := canonicalizeKey(blob)
	if key.Type == "" || key.Type != resolveAlias(kind) || len(key.Blob) > maxBlob {
		return e, false
	}
	usual := kind == key.Type && encoded == base64.StdEncoding.EncodeToString(key.Blob)
	return keyEntry{key: key, comment: comment, usual: usual}, true
}

func cutWord(text string) (word, rest string) {
	if i := strings.IndexFunc(text, isBlank); i >= 0 {
		return text[:i], strings.TrimLeft(text[i:], " \t")
	}
	return text, ""
}

// listOptionNames returns the names of the options, in lower case.
func (e keyEntry) listOptionNames() (names []string) {
	for _, o := range e.options {
		name, _, _ := strings.Cut(o, "=")
		names = append(names, strings.ToLower(name))
	}
	return names
}

// readKeyOptions returns the options of a security key that the line has.
func (e keyEntry) readKeyOptions() cluster.KeyOptions {
	names := e.listOptionNames()
	return cluster.KeyOptions{NoTouchRequired: slices.Contains(names, "no-touch-required"), VerifyRequired: slices.Contains(names, "verify-required")}
}

// listValues returns the values of all options with a name, without their quotes.
func (e keyEntry) listValues(name string) (values []string) {
	for _, o := range e.options {
		if n, value, _ := strings.Cut(o, "="); strings.EqualFold(n, name) {
			values = append(values, strings.Trim(value, `"`))
		}
	}
	return values
}

// findValue returns the value of the first option with a name, or "".
func (e keyEntry) findValue(name string) string {
	if values := e.listValues(name); len(values) > 0 {
		return values[0]
	}
	return ""
}

// listFromAddresses returns the value of from= if that is a list of single addresses.
func (e keyEntry) listFromAddresses() (list []netip.Addr) {
	for word := range strings.SplitSeq(e.findValue("from"), ",") {
		address, err := netip.ParseAddr(word)
		if err != nil || address.Zone() != "" {
			return nil
		}
		list = append(list, address)
	}
	return list
}

// findExpiry returns a time after which sshd surely refuses the line, or zero.
func (e keyEntry) findExpiry(zone *time.Location) (first time.Time) {
	for _, value := range e.listValues("expiry-time") {
		if t, ok := parseAnyExpiry(value, zone); ok && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}

// expiryLayouts are the forms of expiry-time, by their length.
var expiryLayouts = map[int]string{8: "20060102", 12: "200601021504", 14: "20060102150405"}

// parseAnyExpiry reads each form of expiry-time.
func parseAnyExpiry(text string, zone *time.Location) (time.Time, bool) {
	for _, suffix := range []string{"Z", "UTC"} {
		if digits, ok := strings.CutSuffix(strings.ToUpper(text), suffix); ok {
			text, zone = digits, time.UTC
			break
		}
	}
	layout, ok := expiryLayouts[len(text)]
	t, err := parseStandardTime(layout, text, zone)
	return t, ok && err == nil
}
