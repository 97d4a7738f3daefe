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

// The markers of a block, and the mark that overwrites the beginning of a disabled
// line. The mark is shorter than every key line, so the comment at the end of the
// line stays.
const (
	beginPrefix = "# BEGIN ROLEKEY "
	endPrefix   = "# END ROLEKEY "
	offPrefix   = "# ROLEKEY OFF"
)

// blanks are the characters that an editor may have added around a line of ours.
const blanks = " \t\r\n"

type fileKind uint8

const (
	authorizedKeys fileKind = iota
	knownHosts
)

type lineKind uint8

const (
	textLine   lineKind = iota // not Rolekey's
	keyLine                    // of a form that Rolekey writes
	beginOurs                  // markers of this cluster
	endOurs                    //
	beginOther                 // markers of another cluster
	endOther                   //
	cutLine                    // the end of a file that was cut within a line of ours
)

// line is one line of a file, with its newline if it has one.
type line struct {
	bytes []byte
	kind  lineKind
	id    cluster.UUID // of a marker of another cluster
	key   string       // blob of a key line or cut line; "" if the line is disabled
}

// parseFile splits the content at newlines, as sshd does, and finds out what each
// line is. A carriage return alone does not end a line.
func parseFile(content []byte, ours cluster.UUID, kind fileKind) []line {
	lines := make([]line, 0, bytes.Count(content, []byte("\n"))+1)
	for raw := range bytes.Lines(content) {
		lines = append(lines, parseLine(raw, ours, kind))
	}
	return lines
}

// mayBeOurs is a fast test that every line passes unless it is a textLine.
func mayBeOurs(raw []byte) bool {
	return bytes.Contains(raw, []byte(commentPrefix)) || bytes.IndexByte(raw, '#') >= 0 || !bytes.HasSuffix(raw, []byte("\n"))
}

// collapseForeignLines keeps only the first of consecutive lines that cannot be ours. That changes the
// owner of no line, and spares a caller that needs only our lines the memory for all others.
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
		l.kind = keyLine // it goes with its block, as a disabled line does
	} else if key, ok := parseOwn(text, kind); ok {
		l.kind, l.key = keyLine, key
	} else if key, ok := parseCut(raw); ok && kind == authorizedKeys {
		l.kind, l.key = cutLine, key
	}
	return l
}

// parseCut reports whether raw is a line of ours whose comment is cut off by the
// end of the file, and returns its key. sshd accepts such a line.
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

	// A line with one option is a person's, or one that somebody else wrote. Only Rolekey
	// gives the second at which a key expires.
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

// parseOwn reports whether text has a form that Rolekey writes, and returns its
// key.
func parseOwn(text string, kind fileKind) (key string, ok bool) {
	// This check is fast, and every line of ours passes it. So keys in foreign
	// lines are not decoded.
	i := strings.LastIndexAny(text, " \t")
	if i < 0 {
		return "", false
	}
	if !isComment(text[i+1:], kind) {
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

// isDisabled reports whether a line was disabled in place; the line ends in our comment.
// After a power failure only part of the mark may be written. If it is too short to be
// certain, the line must be one of ours with the characters that it covers.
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

// starts are the prefixes of the lines that Rolekey writes. All have the same length.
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

// parseKeyText reads what keyText writes. It accepts weak keys, too, because lines
// of older releases must still be removed.
func parseKeyText(text string) (key string, ok bool) {
	f := strings.FieldsFunc(text, isBlank)
	if len(f) != 3 || !isComment(f[2], authorizedKeys) {
		return "", false
	}
	blob, err := base64.StdEncoding.Strict().DecodeString(f[1])
	if err != nil || blobType(blob) != f[0] {
		return "", false
	}
	return string(blob), true
}

// blobType reads the algorithm name in front of a key blob (RFC 4253 §6.6), or
// returns "".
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

// cutOptions splits a line into its options and the rest at the first blank outside
// quotes, as sshd does. A quote after a backslash does not count.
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

// plainOptions are the options without a value that this or a later release may
// write. A line with any other option, such as command, belongs to the
// administrator.
var plainOptions = map[string]bool{
	"restrict": true, "pty": true, "user-rc": true, "agent-forwarding": true,
	"port-forwarding": true, "x11-forwarding": true, "no-pty": true, "no-user-rc": true,
	"no-agent-forwarding": true, "no-port-forwarding": true, "no-x11-forwarding": true,
}

// isSecurityKeyOption reports whether an option is one of cluster.KeyOptions.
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

// parseOwnHost reads a line of known_hosts that Rolekey wrote: names, key and
// comment. The names must be host names and addresses only.
func parseOwnHost(text string) (key string, ok bool) {
	i := strings.IndexFunc(text, isBlank)
	if i < 0 {
		return "", false
	}
	for n := range strings.SplitSeq(text[:i], ",") {
		if !isHostPattern(n) {
			return "", false
		}
	}
	return parseKeyText(text[i:])
}

func isHostPattern(s string) bool {
	if inner, ok := strings.CutPrefix(s, "["); ok {
		host, port, ok := strings.Cut(inner, "]:")
		if _, err := strconv.ParseUint(port, 10, 16); !ok || err != nil {
			return false
		}
		s = host
	}
	if a, err := netip.ParseAddr(s); err == nil { // first, because the error about a name is costly
		return cluster.CheckAddr(a) == nil
	}
	_, err := cluster.ParseName(s)
	return err == nil
}
