package sshkeys

import (
	"bytes"
	"encoding/base64"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rolekey/cluster"
)

// beginPrefix and endPrefix start the marker lines around a cluster's block of keys. offPrefix is
// written over the beginning of a key line to disable it in place. It is shorter than any key line, so
// the Rolekey comment at the end of the line survives.
const (
	beginPrefix = "# BEGIN ROLEKEY "
	endPrefix   = "# END ROLEKEY "
	offPrefix   = "# ROLEKEY OFF"
)

// blanks are the whitespace characters to ignore around a Rolekey line, since an editor may have added
// them.
const blanks = " \t\r\n"

type fileKind uint8

const (
	authorizedKeys fileKind = iota
	knownHosts
)

type lineKind uint8

const (
	textLine   lineKind = iota // any line that is not in one of Rolekey's formats
	keyLine                    // key line in a format that Rolekey writes
	beginOurs                  // BEGIN marker of this cluster; endOurs is its END marker
	endOurs                    //
	beginOther                 // BEGIN marker of another cluster; endOther is its END marker
	endOther                   //
	cutLine                    // Rolekey key line that is truncated by the end of the file
)

// line is a classified line of authorized_keys or known_hosts. Its bytes include the newline, if any.
type line struct {
	bytes []byte
	kind  lineKind
	id    cluster.UUID // cluster UUID, if the line is a BEGIN or END marker
	key   string       // key blob of a keyLine or cutLine; empty if the line is commented out
}

// parseFile splits content into lines and classifies each of them. As in sshd, only a newline ends a
// line; a lone carriage return does not.
func parseFile(content []byte, ours cluster.UUID, kind fileKind) []line {
	lines := make([]line, 0, bytes.Count(content, []byte("\n"))+1)
	for raw := range bytes.Lines(content) {
		lines = append(lines, parseLine(raw, ours, kind))
	}
	return lines
}

// mayBeOurs is a cheap prefilter for lines that Rolekey may have written. If it returns false, raw is
// certainly a textLine and need not be parsed.
func mayBeOurs(raw []byte) bool {
	return bytes.Contains(raw, []byte(commentPrefix)) || bytes.IndexByte(raw, '#') >= 0 || !bytes.HasSuffix(raw, []byte("\n"))
}

// collapseForeignLines shortens the content of a key file, to save memory for callers that need only
// Rolekey's lines. Where several consecutive lines are certainly not Rolekey's, only the first of them
// is kept. This does not change which lines are recognized as Rolekey's.
func collapseForeignLines(content []byte) (out []byte) {
	followsForeign := false
	for raw := range bytes.Lines(content) {
		isForeign := !mayBeOurs(raw)
		if !isForeign || !followsForeign {
			out = append(out, raw...)
		}
		followsForeign = isForeign
	}
	return out
}

func parseLine(raw []byte, ours cluster.UUID, kind fileKind) line {
	l := line{bytes: raw}
	if !mayBeOurs(raw) {
		return l
	}

	text := string(bytes.Trim(raw, blanks))
	if id, ok := parseMarker(text, beginPrefix); ok {
		l.kind, l.id = beginOther, id
		if id == ours {
			l.kind = beginOurs
		}
		return l
	}

	if id, ok := parseMarker(text, endPrefix); ok {
		l.kind, l.id = endOther, id
		if id == ours {
			l.kind = endOurs
		}
		return l
	}

	if text == keptComment {
		// Treat the keptComment line like a key line, so that it is removed together with the rest of
		// the block.
		l.kind = keyLine
	} else if key, ok := parseOwn(text, kind); ok {
		l.kind, l.key = keyLine, key
	} else if key, ok := parseCut(raw); ok && kind == authorizedKeys {
		l.kind, l.key = cutLine, key
	}
	return l
}

// parseCut reports whether raw is a Rolekey key line whose trailing comment was truncated by the end of
// the file, and returns its key blob. Such a line must be recognized because sshd still accepts it.
func parseCut(raw []byte) (key string, ok bool) {
	text := string(raw)
	if strings.HasSuffix(text, "\n") {
		return "", false
	}
	if strings.HasPrefix(text, offPrefix) {
		return "", true
	}

	options, rest, ok := cutOptions(text)
	if !ok || !ownOptions(options) {
		return "", false
	}

	// The line's comment is truncated, so recognize the line by its options. Rolekey's line for a node
	// has two options, of which from= is the first. Rolekey's line for a person may have a single
	// option, but so may an unrelated line. Accept a single option only if it is an expiry with
	// seconds, a form that only Rolekey writes.
	options = slices.DeleteFunc(options, isSecurityKeyOption)
	node := len(options) == 2 && strings.HasPrefix(text, `from="`)
	if !node && (len(options) != 1 || !exactExpiry().MatchString(options[0])) {
		return "", false
	}

	f := strings.FieldsFunc(rest, isBlank)
	if len(f) != 2 && (len(f) != 3 || (!strings.HasPrefix(f[2], commentPrefix) && !strings.HasPrefix(commentPrefix, f[2]))) {
		return "", false
	}

	blob, err := base64.StdEncoding.Strict().DecodeString(f[1])
	return string(blob), err == nil && blobType(blob) == f[0]
}

var exactExpiry = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^expiry-time="[0-9]{14}Z?"$`) })

func parseMarker(text, prefix string) (cluster.UUID, bool) {
	rest, ok := strings.CutPrefix(text, prefix)
	if !ok {
		return cluster.UUID{}, false
	}
	id, err := cluster.ParseUUID(rest)
	return id, err == nil && !id.IsZero()
}

// parseOwn reports whether text is a key line in a format that Rolekey writes, and returns its key
// blob. The blob is empty if the line has been commented out in place.
func parseOwn(text string, kind fileKind) (key string, ok bool) {
	// First check that the line ends in a Rolekey comment. This is cheap, and avoids decoding the keys
	// in unrelated lines.
	i := strings.LastIndexAny(text, " \t")
	if i < 0 {
		return "", false
	}
	if !isRolekeyComment(text[i+1:], kind) {
		return "", false
	}

	if kind == knownHosts {
		return parseOwnHost(text)
	}
	if isDisabled(text) {
		return "", true
	}
	return parseOwnAuthorized(text)
}

// isDisabled reports whether the given line has been commented out by overwriting its beginning with
// offPrefix. The line must end in a Rolekey comment. A power failure may have left only part of the
// prefix. If that part is too short to be conclusive, isDisabled checks whether restoring the
// overwritten characters would yield a valid Rolekey line.
func isDisabled(text string) bool {
	n := 0
	for n < min(len(text), len(offPrefix)) && text[n] == offPrefix[n] {
		n++
	}
	if n == 0 || n > len(starts[0]) {
		return n > 0
	}
	return slices.ContainsFunc(starts, func(start string) bool {
		_, ok := parseOwnAuthorized(start[:n] + text[n:])
		return ok
	})
}

// starts lists the possible first six characters of a key line that Rolekey writes to authorized_keys.
// The entries must all have the same length.
var starts = []string{`from="`, "expiry", "ssh-ed", "ssh-rs", "ecdsa-", "sk-ssh", "sk-ecd", "verify", "no-tou"}

func parseOwnAuthorized(text string) (key string, ok bool) {
	if key, ok := parseKeyText(text); ok {
		return key, true
	}
	options, rest, ok := cutOptions(text)
	if !ok || !ownOptions(options) {
		return "", false
	}
	return parseKeyText(rest)
}

// parseKeyText parses "type base64 comment" with a Rolekey comment, and returns the key blob. It
// accepts weak keys too, so that lines written by older releases can still be removed.
func parseKeyText(text string) (key string, ok bool) {
	f := strings.FieldsFunc(text, isBlank)
	if len(f) != 3 || !isRolekeyComment(f[2], authorizedKeys) {
		return "", false
	}
	blob, err := base64.StdEncoding.Strict().DecodeString(f[1])
	if err != nil || blobType(blob) != f[0] {
		return "", false
	}
	return string(blob), true
}

// blobType returns the algorithm name at the start of a key blob (RFC 4253 §6.6), or "" if the blob is
// malformed.
func blobType(blob []byte) string {
	if len(blob) < 4 {
		return ""
	}
	n := int(blob[0])<<24 | int(blob[1])<<16 | int(blob[2])<<8 | int(blob[3])
	if n <= 0 || n > 64 || n > len(blob)-4 {
		return ""
	}
	return string(blob[4 : 4+n])
}

// cutOptions splits an authorized_keys line into its options and the rest. As in sshd, the options end
// at the first unquoted space or tab, and a backslash escapes a quote.
func cutOptions(text string) (options []string, rest string, ok bool) {
	quoted := false
	start := 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && i+1 < len(text) && text[i+1] == '"':
			i++
		case c == '"':
			quoted = !quoted
		case c == ',' && !quoted:
			options = append(options, text[start:i])
			start = i + 1
		case isBlank(rune(c)) && !quoted:
			return append(options, text[start:i]), text[i+1:], true
		}
	}

	return nil, "", false
}

func isBlank(r rune) bool { return r == ' ' || r == '\t' }

// plainOptions is the set of valueless authorized_keys options that this or a later release of Rolekey
// may write. A line with an option that Rolekey never writes, such as command=, is treated as the
// administrator's.
var plainOptions = map[string]bool{
	"restrict": true, "pty": true, "user-rc": true, "agent-forwarding": true,
	"port-forwarding": true, "x11-forwarding": true, "no-pty": true, "no-user-rc": true,
	"no-agent-forwarding": true, "no-port-forwarding": true, "no-x11-forwarding": true,
}

// isSecurityKeyOption reports whether name is one of the FIDO key options in cluster.KeyOptions.
func isSecurityKeyOption(name string) bool {
	return name == "verify-required" || name == "no-touch-required"
}

func ownOptions(options []string) bool {
	for _, o := range options {
		name, value, valued := strings.Cut(strings.ToLower(o), "=")
		switch {
		case !valued && (plainOptions[name] || isSecurityKeyOption(name)):
		case valued && (name == "from" || name == "expiry-time") && isQuoted(value):
		default:
			return false
		}
	}
	return true
}

func isQuoted(s string) bool {
	return len(s) >= 2 && s[0] == '"' && strings.IndexByte(s[1:], '"') == len(s)-2
}

// parseOwnHost reports whether text is a known_hosts line in Rolekey's format, and returns its key
// blob. Such a line has host names, a key, and a Rolekey comment. The names are a list of plain names and
// addresses, or one hashed name, because "ssh-keygen -H" splits Rolekey's lines and keeps their comment.
func parseOwnHost(text string) (key string, ok bool) {
	i := strings.IndexFunc(text, isBlank)
	if i < 0 {
		return "", false
	}
	if hashedName().MatchString(text[:i]) {
		return parseKeyText(text[i:])
	}

	for n := range strings.SplitSeq(text[:i], ",") {
		if !isHostPattern(n) {
			return "", false
		}
	}
	return parseKeyText(text[i:])
}

// hashedName matches a hashed host name in known_hosts: a salt and a hash of 20 bytes each, in base64.
var hashedName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\|1(\|[A-Za-z0-9+/]{27}=){2}$`) })

func isHostPattern(s string) bool {
	if inner, ok := strings.CutPrefix(s, "["); ok {
		host, port, ok := strings.Cut(inner, "]:")
		if _, err := strconv.ParseUint(port, 10, 16); !ok || err != nil {
			return false
		}
		s = host
	}

	// Try an IP address first, because ParseName would reject it with an error that is expensive to
	// build.
	if a, err := netip.ParseAddr(s); err == nil {
		return cluster.CheckAddr(a) == nil
	}
	_, err := cluster.ParseName(s)
	return err == nil
}
