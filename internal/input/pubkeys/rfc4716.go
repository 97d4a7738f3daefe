package pubkeys

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

const (
	rfc4716Begin = "---- BEGIN SSH2 PUBLIC KEY ----"
	rfc4716End   = "---- END SSH2 PUBLIC KEY ----"
)

// parseRFC4716 parses the RFC 4716 key block that begins at lines[0], and also returns the number of
// lines that it occupies.
func parseRFC4716(lines []line) (key Key, used int, err error) {
	end := slices.IndexFunc(lines, func(l line) bool { return strings.Contains(l.text, rfc4716End) })
	switch {
	case end < 0:
		return Key{}, 0, fmt.Errorf("%w: the line %s is missing", ErrNoKey, rfc4716End)
	case lines[end].text != rfc4716End && ContainsKey(strings.Replace(lines[end].text, rfc4716End, "", 1)):
		return Key{}, 0, errSeveralInLine
	case lines[end].text != rfc4716End:
		return Key{}, 0, fmt.Errorf("%w: %s must be a line of its own", ErrNoKey, rfc4716End)
	}

	headers, body := splitHeaders(lines[1:end])
	for _, header := range headers {
		if ContainsKey(header) {
			return Key{}, 0, errSeveralInLine
		}
		if tag, value, _ := strings.Cut(header, ":"); strings.EqualFold(tag, "Comment") {
			key.Comment = strings.Trim(strings.TrimSpace(value), `"`)
		}
	}

	blob, err := base64.StdEncoding.DecodeString(body)
	if err != nil {
		return Key{}, 0, errDamaged
	}
	key.Public, err = parseBlob(blob)
	return key, end + 1, err
}

// splitHeaders splits the inner lines of an RFC 4716 block into its headers, with continuation lines
// joined, and its base64 body.
func splitHeaders(lines []line) (headers []string, body string) {
	var text strings.Builder
	for ; len(lines) > 0 && (text.Len() > 0 || strings.Contains(lines[0].text, ":")); lines = lines[1:] {
		part, continues := strings.CutSuffix(lines[0].text, `\`)
		text.WriteString(part)
		if !continues {
			headers = append(headers, text.String())
			text.Reset()
		}
	}

	for _, l := range lines {
		text.WriteString(strings.Join(strings.Fields(l.text), ""))
	}
	return headers, text.String()
}
