package pki

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
)

const (
	tokenPrefix   = "rk1."
	tokenSumBytes = 6
	tokenSumChars = 8
	tokenFixed    = 16 + 16 + sha256.Size + ed25519.SeedSize
	whitespace    = " \t\r\n"
)

// tokenBase64 is the encoding of join tokens. It rejects nonzero trailing bits, so that each value has
// only one encoding.
var tokenBase64 = base64.RawURLEncoding.Strict()

// TokenFields are the contents of a join token.
type TokenFields struct {
	Cluster    cluster.UUID
	Record     cluster.UUID
	Name       cluster.Name
	Candidates []netip.AddrPort // masterd addresses to contact, in order of preference
	MapPin     cluster.Digest   // SHA-256 of the candidate map's payload when the token was made
	Seed       cluster.Secret   // 32-byte Ed25519 seed with which the node proves it has the token
}

// Token is a validated join token, the secret that lets one machine join the cluster. It prints as
// "[redacted]"; use Encode to get its text.
type Token struct{ f TokenFields }

// NewToken validates f and returns a Token with these fields.
func NewToken(f TokenFields) (Token, error) {
	if err := f.check(); err != nil {
		return Token{}, fmt.Errorf("make join token: %w", err)
	}
	f.Candidates = slices.Clone(f.Candidates)
	return Token{f}, nil
}

// Fields returns the contents of the token.
func (t Token) Fields() TokenFields {
	f := t.f
	f.Candidates = slices.Clone(f.Candidates)
	return f
}

// Format implements fmt.Formatter. It prints "[redacted]" for every verb.
func (t Token) Format(s fmt.State, _ rune) { _, _ = s.Write([]byte("[redacted]")) }

// String implements fmt.Stringer. It does not return the join token; Encode
// does.
func (t Token) String() string { return "[redacted]" }

// MarshalText returns "[redacted]", so that a token that is marshaled by mistake does not leak.
func (t Token) MarshalText() ([]byte, error) { return []byte("[redacted]"), nil }

// check validates the fields. Its errors never quote a field's value, because ParseToken returns these
// errors and must not reveal any part of a token.
func (f TokenFields) check() error {
	seed := f.Seed.Reveal()
	switch {
	case f.Cluster.IsZero() || f.Record.IsZero():
		return errors.New("a UUID is missing")
	case f.MapPin.IsZero():
		return errors.New("the map pin is missing")
	case len(seed) != ed25519.SeedSize || !slices.ContainsFunc(seed, func(b byte) bool { return b != 0 }):
		return errors.New("the seed is missing")
	case len(f.Candidates) == 0 || len(f.Candidates) > maxCandidates:
		return fmt.Errorf("want 1 to %d candidate addresses", maxCandidates)
	}

	if _, err := cluster.ParseName(string(f.Name)); err != nil {
		return errors.New("the node name is not a host name")
	}

	for i, c := range f.Candidates {
		if cluster.CheckAddr(c.Addr()) != nil || c.Port() == 0 || slices.Contains(f.Candidates[:i], c) {
			return errors.New("a candidate address is invalid or listed twice")
		}
	}
	return nil
}

// Encode returns the text of the join token, which must be kept secret. It returns "" for the zero
// Token.
func (t Token) Encode() string {
	if t.f.Record.IsZero() {
		return ""
	}
	s := tokenPrefix + tokenBase64.EncodeToString(t.f.payload())
	return s + tokenSum(s)
}

// tokenSum returns the checksum that is appended to a join token. It is computed over the encoded text
// rather than the decoded bytes, so that it covers every character.
func tokenSum(text string) string {
	h := sha256.Sum256([]byte(text))
	return tokenBase64.EncodeToString(h[:tokenSumBytes])
}

func (f TokenFields) payload() []byte {
	b := make([]byte, 0, tokenFixed+1+len(f.Name)+1+maxCandidates*19)
	b = append(b, f.Cluster[:]...)
	b = append(b, f.Record[:]...)
	b = append(b, f.MapPin[:]...)
	b = append(b, f.Seed.Reveal()...)

	b = append(b, byte(len(f.Name)))
	b = append(b, f.Name...)

	b = append(b, byte(len(f.Candidates)))
	for _, c := range f.Candidates {
		a := c.Addr().AsSlice()
		b = append(b, byte(len(a)))
		b = append(b, a...)
		b = binary.BigEndian.AppendUint16(b, c.Port())
	}
	return b
}

// ParseToken parses a join token, ignoring surrounding whitespace. Its errors are *cluster.Error values
// and contain no part of the token.
func ParseToken(text string) (Token, error) {
	s := strings.Trim(text, whitespace)
	if err := checkTokenText(s); err != nil {
		return Token{}, err
	}

	body := s[len(tokenPrefix) : len(s)-tokenSumChars]
	raw, err := tokenBase64.DecodeString(body)
	if err != nil {
		return Token{}, badToken("it is not base64url")
	}

	f, err := parsePayload(raw)
	if err != nil {
		return Token{}, badToken(err.Error())
	}
	t, err := NewToken(f)
	if err != nil {
		return Token{}, badToken(errors.Unwrap(err).Error())
	}

	if t.Encode() != s {
		// Reject non-canonical text that decoded anyway. For example, the base64 decoder skips line
		// breaks.
		return Token{}, badToken("it is not written exactly as gnt-node add printed it")
	}
	return t, nil
}

// checkTokenText checks the length, format prefix and checksum of the join token s before it is
// decoded.
func checkTokenText(s string) error {
	switch {
	case s == "":
		return badToken("it is empty")
	case len(s) > maxTokenText:
		return badToken("it is too long")
	case !strings.HasPrefix(s, tokenPrefix):
		if otherFormat(s) {
			return fmt.Errorf("join token: %w", cluster.NewerDataErrorf("it"))
		}
		return badToken("it must begin with rk1.")
	case len(s) < len(tokenPrefix)+tokenSumChars:
		return badToken("it is cut off")
	}

	if rest, sum := s[:len(s)-tokenSumChars], s[len(s)-tokenSumChars:]; tokenSum(rest) != sum {
		return badToken("its checksum is wrong: a character was changed or is missing")
	}
	return nil
}

// otherFormat reports whether s looks like a join token of another format version, meaning that it
// begins with "rk", a number and a dot.
func otherFormat(s string) bool {
	rest, ok := strings.CutPrefix(s, "rk")
	digits := len(rest) - len(strings.TrimLeft(rest, "0123456789"))
	return ok && digits > 0 && strings.HasPrefix(rest[digits:], ".")
}

func badToken(why string) error {
	return cluster.Errorf(cluster.CodeBadFormat, "join token: %s", why).
		WithHint("Copy the whole line that gnt-node add printed, or make a new token.")
}

// parsePayload splits the binary payload of a join token into its fields. It leaves their validation to
// NewToken.
func parsePayload(b []byte) (TokenFields, error) {
	r := reader{b: b}
	var f TokenFields
	copy(f.Cluster[:], r.take(len(f.Cluster)))
	copy(f.Record[:], r.take(len(f.Record)))
	copy(f.MapPin[:], r.take(len(f.MapPin)))
	f.Seed = cluster.NewSecret(r.take(ed25519.SeedSize))
	f.Name = cluster.Name(r.take(r.byte()))

	for n := min(r.byte(), maxCandidates+1); n > 0; n-- {
		addr, _ := netip.AddrFromSlice(r.take(r.byte())) // NewToken rejects an invalid address later
		f.Candidates = append(f.Candidates, netip.AddrPortFrom(addr, r.uint16()))
	}

	if r.bad || len(r.b) != 0 {
		return TokenFields{}, errors.New("its length does not match its content")
	}
	return f, nil
}

// reader consumes bytes from the front of b. An attempt to read past the end sets the field bad, and
// from then on all reads return zero values.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) take(n int) []byte {
	if n > len(r.b) {
		r.b = nil
		r.bad = true
		return nil
	}
	out := r.b[:n:n]
	r.b = r.b[n:]
	return out
}

func (r *reader) byte() int {
	b := r.take(1)
	if len(b) == 0 {
		return 0
	}
	return int(b[0])
}

func (r *reader) uint16() uint16 {
	b := r.take(2)
	if len(b) == 0 {
		return 0
	}
	return binary.BigEndian.Uint16(b)
}
