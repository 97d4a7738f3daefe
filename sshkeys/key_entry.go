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
	text    string // the whole line, without surrounding whitespace
	options []string
	key     cluster.SSHKey // the line's key, converted to canonical encoding
	comment string
	usual   bool // true if the line encodes the key as ssh-keygen does, so that every sshd can read it
}

// readEntry parses an authorized_keys line as sshd does, as a key that may be preceded by options. It
// validates neither the key nor the options, and accepts any key type, including types that Rolekey
// does not write. ok is false if the line has no key.
func readEntry(raw []byte) (e keyEntry, ok bool) {
	raw, _, _ = bytes.Cut(raw, []byte{0}) // sshd ignores the rest of a line after a NUL byte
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

// ignoredInBase64 strips the whitespace characters that sshd tolerates inside a base64 key. sshd does
// not treat them as word separators, and its decoder skips them.
var ignoredInBase64 = strings.NewReplacer("\r", "", "\v", "", "\f", "")

// readKey parses text of the form "type base64 comment". The comment is optional and may contain
// spaces.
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

// readKeyOptions returns the line's options for FIDO security keys.
func (e keyEntry) readKeyOptions() cluster.KeyOptions {
	names := e.listOptionNames()
	return cluster.KeyOptions{NoTouchRequired: slices.Contains(names, "no-touch-required"), VerifyRequired: slices.Contains(names, "verify-required")}
}

// listValues returns the unquoted values of all options with the given name.
func (e keyEntry) listValues(name string) (values []string) {
	for _, o := range e.options {
		if n, value, _ := strings.Cut(o, "="); strings.EqualFold(n, name) {
			values = append(values, strings.Trim(value, `"`))
		}
	}
	return values
}

// findValue returns the value of the first option with the given name, or "" if there is none.
func (e keyEntry) findValue(name string) string {
	if values := e.listValues(name); len(values) > 0 {
		return values[0]
	}
	return ""
}

// listFromAddresses returns the addresses in the line's from= option. It returns nil unless every
// element is a single IP address.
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

// findExpiry returns the earliest valid expiry-time of the line, after which sshd is certain to refuse
// it. It returns the zero time if there is none.
func (e keyEntry) findExpiry(zone *time.Location) (first time.Time) {
	for _, value := range e.listValues("expiry-time") {
		if t, ok := parseAnyExpiry(value, zone); ok && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}

// expiryLayouts maps the number of digits in an expiry-time value to the layout for parsing it.
var expiryLayouts = map[int]string{8: "20060102", 12: "200601021504", 14: "20060102150405"}

// parseAnyExpiry parses an expiry-time value in any of the formats that sshd accepts. A value without a
// Z or UTC suffix is read in the given time zone, ignoring daylight saving time.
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
