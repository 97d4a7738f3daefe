package grants

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"math/big"
	"time"

	"rolekey/cluster"
)

// Trust is what nodes know of all authorities. The settings in the roster have its digest.
type Trust struct {
	Authorities []Authority `json:"authorities"` // by name
}

// Authority is one authority as verifiers see it.
type Authority struct {
	Name    string      `json:"name"`
	Roots   [][]byte    `json:"roots"` // DER; all of them are trusted. The first one issues certificates.
	Revoked Revocations `json:"revoked"`
}

// Revocations are the content of the certificate revocation lists of an authority. Each of
// its roots signs a list with this content.
type Revocations struct {
	Number  uint64    `json:"number"`
	Updated time.Time `json:"updated"` // UTC, whole seconds
	Serials []Serial  `json:"serials"` // sorted
}

// Backdate is how much earlier than their making certificates and lists become valid. The clocks of
// some machines are slow, and a server whose list is not yet valid refuses everybody.
const Backdate = time.Hour

// IsDatedAhead reports whether a certificate or list that was made at a date must be made again,
// because it is not valid now, or leaves too little of Backdate for slower clocks.
func IsDatedAhead(made, now time.Time) bool { return made.Sub(now) > Backdate/2 }

var errSerial = errors.New("serial number: want 32 lower-case hex digits")

// Serial is the serial number of a certificate: 16 bytes, whose first bit is zero.
type Serial [16]byte

// Int returns the number as X.509 has it.
func (s Serial) Int() *big.Int { return new(big.Int).SetBytes(s[:]) }

// SerialOf returns the serial number of a certificate. It follows from the node, the number
// of the issue and the grant, so the state need not list the certificates.
func SerialOf(node cluster.NodeID, incarnation, issue uint64, grant string) Serial {
	text, _ := json.Marshal([]any{"rolekey serial", node, incarnation, issue, grant}) // plain values marshal
	sum := cluster.DigestOf(text)
	s := Serial(sum[:16])
	s[0] = s[0]&0x7f | 0x40 // positive, and always of the same length
	return s
}

// String returns the number in lower-case hex digits.
func (s Serial) String() string { return hex.EncodeToString(s[:]) }

// MarshalText implements encoding.TextMarshaler.
func (s Serial) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Serial) UnmarshalText(b []byte) error {
	if len(b) != 2*len(s) {
		return errSerial
	}
	if _, err := hex.Decode(s[:], b); err != nil || s.String() != string(b) {
		return errSerial
	}
	return nil
}

// Digest returns the hash that identifies all of it; zero if there are no authorities.
func (t *Trust) Digest() cluster.Digest {
	if len(t.Authorities) == 0 {
		return cluster.Digest{}
	}
	text, _ := json.Marshal(t) // plain values marshal
	return cluster.DigestOf(text)
}

// Authority returns the authority with this name, or nil.
func (t *Trust) Authority(name string) *Authority {
	for i := range t.Authorities {
		if t.Authorities[i].Name == name {
			return &t.Authorities[i]
		}
	}
	return nil
}
