package grants

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"math/big"
	"time"

	"rolekey/cluster"
)

// Trust holds the public data of all service CAs that is distributed to the nodes. The roster's
// settings contain its digest.
type Trust struct {
	Authorities []Authority `json:"authorities"` // sorted by name
}

// Authority holds what is needed to verify the certificates of one service CA: its root certificates
// and its revocations.
type Authority struct {
	Name    string      `json:"name"`
	Roots   [][]byte    `json:"roots"` // trusted root certificates in DER; the first is the current issuer
	Revoked Revocations `json:"revoked"`
}

// Revocations is the content of a CA's certificate revocation lists (CRLs). There is one CRL with this
// content for each of the CA's root certificates.
type Revocations struct {
	Number  uint64    `json:"number"`
	Updated time.Time `json:"updated"` // time of the last update, in UTC and whole seconds
	Serials []Serial  `json:"serials"` // serial numbers of the revoked certificates, sorted
}

// Backdate is the amount by which certificates and revocation lists are backdated: their validity
// starts this long before their creation. The margin allows for machines whose clocks are behind. A
// server refuses every client while the server's revocation list is not yet valid.
const Backdate = time.Hour

// IsDatedAhead reports whether a certificate or revocation list must be reissued because its creation
// time, the parameter made, lies too far in the future. Such a certificate or list is either not
// yet valid, or leaves less than half of Backdate as a margin for slow clocks.
func IsDatedAhead(made, now time.Time) bool { return made.Sub(now) > Backdate/2 }

var errSerial = errors.New("serial number: want 32 lower-case hex digits")

// Serial is the serial number of a certificate: 16 bytes, whose first bit is zero.
type Serial [16]byte

// Int returns s as a big.Int, the form that package x509 uses.
func (s Serial) Int() *big.Int { return new(big.Int).SetBytes(s[:]) }

// SerialOf returns the serial number of a node's certificate. It is a hash of the node's ID and
// incarnation, the issuance counter and the grant's name, so the replicated state need not store a list
// of certificates.
func SerialOf(node cluster.NodeID, incarnation, issue uint64, grant string) Serial {
	text, _ := json.Marshal([]any{"rolekey serial", node, incarnation, issue, grant}) // cannot fail for these types
	sum := cluster.DigestOf(text)
	s := Serial(sum[:16])
	s[0] = s[0]&0x7f | 0x40 // make the number positive and its encoded length constant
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

// Digest returns the hash of t, or zero if there are no CAs.
func (t *Trust) Digest() cluster.Digest {
	if len(t.Authorities) == 0 {
		return cluster.Digest{}
	}
	text, _ := json.Marshal(t) // cannot fail for these types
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
