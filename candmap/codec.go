package candmap

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
)

// timeLayout is the only accepted form of a time in signed documents: UTC, in
// milliseconds.
const timeLayout = "2006-01-02T15:04:05.000Z"

// maxMapItems limits the number of values in a map's JSON, so that an array of empty values cannot make
// the decoder allocate many times the size of the payload.
const maxMapItems = 48 + 3*MaxRecoveryKeys + MaxCandidates*(48+MaxAddresses+MaxFrom) + MaxAllPeople*(16+8*MaxPersonKeys+MaxFrom)

const maxBeaconItems = 16

// Stamp returns t as documents store it: UTC, whole milliseconds, no monotonic reading.
func Stamp(t time.Time) time.Time { return t.Round(0).UTC().Truncate(time.Millisecond) }

// wireTime is a time that is encoded in timeLayout.
type wireTime time.Time

func (s wireTime) MarshalText() ([]byte, error) {
	return []byte(time.Time(s).UTC().Format(timeLayout)), nil
}

func (s *wireTime) UnmarshalText(b []byte) error {
	t, err := time.Parse(timeLayout, string(b))
	if err != nil {
		return fmt.Errorf("parse time %.40q: want the form %s", b, timeLayout)
	}
	*s = wireTime(t)
	return nil
}

func checkTime(what string, t time.Time) error {
	if t.Year() < 2000 || t.Year() > 9999 || t.Nanosecond()%int(time.Millisecond) != 0 {
		return newFormatError("%s must be a time from the year 2000 on, in whole milliseconds", what)
	}
	return nil
}

// wireMap is the JSON form of Map. Its fields are in the order of the JSON members.
type wireMap struct {
	Cluster         cluster.UUID     `json:"cluster"`
	Epoch           uint64           `json:"epoch"`
	Version         uint64           `json:"version"`
	Previous        cluster.Digest   `json:"previous"`
	Issued          wireTime         `json:"issued"`
	LeaseSeconds    uint32           `json:"lease_seconds"`
	SSHLeaseSeconds uint32           `json:"ssh_lease_seconds"`
	Policy          cluster.Policy   `json:"policy"`
	SSHReach        cluster.SSHReach `json:"ssh_reach"`
	Master          cluster.NodeID   `json:"master"`
	Candidates      []Candidate      `json:"candidates"`
	Roster          cluster.Digest   `json:"roster"`
	Recovery        Recovery         `json:"recovery"`

	PeopleLeaseSeconds uint32       `json:"people_lease_seconds,omitzero"`
	People             []wirePerson `json:"people,omitzero"`

	FailoverBy cluster.FailoverBy `json:"failover_by,omitzero"`

	MinRSABits   int                `json:"min_rsa_bits,omitzero"`
	ScopeNodes   []byte             `json:"scope_nodes,omitempty"`
	Scopes       []NodeSet          `json:"scopes,omitempty"`
	ScopedPeople []wireScopedPerson `json:"scoped_people,omitempty"`
}

// Encode checks the map and returns its canonical JSON, the bytes to sign.
func (m *Map) Encode() ([]byte, error) {
	if err := m.validate(); err != nil {
		return nil, wrapCode("encode map", err)
	}

	w := wireMap{
		m.Cluster, m.Epoch, m.Version, m.Previous, wireTime(m.Issued), m.LeaseSeconds, m.SSHLeaseSeconds,
		m.Policy, m.SSHReach, m.Master, slices.Clone(notNil(m.Candidates)), m.Roster, m.Recovery,
		m.PeopleLeaseSeconds, convertList(m.People, encodePerson), m.FailoverBy,
		m.MinRSABits, joinNodeIDs(m.ScopeNodes), convertList(m.Scopes, notNil), convertList(m.ScopedPeople, encodeScopedPerson),
	}
	for i := range w.Candidates {
		c := &w.Candidates[i]
		c.Addresses, c.Client = notNil(c.Addresses), notNil(c.Client)
		c.SSH, c.From = notNil(c.SSH), notNil(c.From)
	}
	w.Recovery.Keys = notNil(w.Recovery.Keys)

	return marshalWithin(w, MaxMapPayload)
}

// DecodeMap decodes and validates a map, and accepts only its canonical form. The caller must verify
// the signatures first.
func DecodeMap(payload []byte) (*Map, error) {
	var m *Map
	_, err := decodeCanonical(payload, MaxMapPayload, maxMapItems, func(w *wireMap) ([]byte, error) {
		m = &Map{
			w.Cluster, w.Epoch, w.Version, w.Previous, time.Time(w.Issued), w.LeaseSeconds, w.SSHLeaseSeconds,
			w.Policy, w.SSHReach, w.Master, w.Candidates, w.Roster, w.Recovery,
			w.PeopleLeaseSeconds, convertList(w.People, decodePerson), w.FailoverBy,
			w.MinRSABits, splitNodeIDs(w.ScopeNodes), w.Scopes, convertList(w.ScopedPeople, decodeScopedPerson),
		}
		return m.Encode()
	})
	if err != nil {
		return nil, wrapCode("decode map", err)
	}
	return m, nil
}

type wireBeacon struct {
	Cluster cluster.UUID   `json:"cluster"`
	Epoch   uint64         `json:"epoch"`
	Version uint64         `json:"version"`
	Map     cluster.Digest `json:"map"`
	Time    wireTime       `json:"time"`
}

// Encode checks the beacon and returns its canonical JSON.
func (b *Beacon) Encode() ([]byte, error) {
	if b.Cluster.IsZero() || b.Map.IsZero() || !inRange(b.Epoch) || !inRange(b.Version) {
		return nil, newFormatError("encode beacon: cluster, map, epoch and version must be set")
	}
	if err := checkTime("time", b.Time); err != nil {
		return nil, wrapCode("encode beacon", err)
	}
	return marshalWithin(wireBeacon{b.Cluster, b.Epoch, b.Version, b.Map, wireTime(b.Time)}, MaxBeaconPayload)
}

// DecodeBeacon decodes a beacon, and accepts only its canonical form.
func DecodeBeacon(payload []byte) (*Beacon, error) {
	var b *Beacon
	_, err := decodeCanonical(payload, MaxBeaconPayload, maxBeaconItems, func(w *wireBeacon) ([]byte, error) {
		b = &Beacon{w.Cluster, w.Epoch, w.Version, w.Map, time.Time(w.Time)}
		return b.Encode()
	})
	if err != nil {
		return nil, wrapCode("decode beacon", err)
	}
	return b, nil
}

// decodeCanonical decodes b into a T. Then it encodes the value again with encode, which
// also validates it, and demands the same bytes. This one comparison refuses everything
// that encoding/json would tolerate: duplicate members, other spellings of member names,
// null for a list, white space, trailing bytes, redundant escapes and loose base64.
func decodeCanonical[T any](b []byte, maxBytes, maxItems int, encode func(*T) ([]byte, error)) (*T, error) {
	if len(b) > maxBytes {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "%d bytes, the limit is %d", len(b), maxBytes)
	}
	if err := checkJSONLimits(b, maxItems); err != nil {
		return nil, err
	}

	v := new(T)
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		// Truncate the message, because it may quote the sender's input.
		return nil, newFormatError("%.120s", err.Error())
	}

	again, err := encode(v)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(again, b) {
		return nil, newFormatError("not the canonical encoding")
	}
	return v, nil
}

// checkJSONLimits limits the nesting and the number of values before the decoder allocates memory
// for them. It need not recognise invalid JSON, which fails in the decoder.
func checkJSONLimits(b []byte, maxItems int) error {
	depth := 0
	items := 1
	quoted := false
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		case c == ',' || c == ':':
			items++
		}

		if depth > MaxDepth {
			return newFormatError("nested deeper than %d", MaxDepth)
		}
		if items > maxItems {
			return cluster.Errorf(cluster.CodeTooLarge, "more than %d values", maxItems)
		}
	}

	return nil
}

func marshalWithin(v any, limit int) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return nil, newFormatError("%v", err)
	}
	if len(b) > limit {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "%d bytes, the limit is %d", len(b), limit)
	}
	return b, nil
}

// notNil returns an empty list for nil, which encodes as [] and not as null.
func notNil[S ~[]E, E any](s S) S {
	if s == nil {
		return S{}
	}
	return s
}

func newFormatError(format string, args ...any) *cluster.Error {
	return cluster.Errorf(cluster.CodeBadFormat, format, args...)
}

// wrapCode prefixes the message of err with "what: " and keeps its cluster error code. It returns nil
// if err is nil.
func wrapCode(what string, err error) error {
	if err == nil {
		return nil
	}
	// Use a type assertion rather than errors.As, so that an error that wraps a cluster.Error, such as
	// ForkError, keeps its outer type.
	e, ok := err.(*cluster.Error)
	if !ok {
		return fmt.Errorf("%s: %w", what, err)
	}
	c := *e
	c.Message = what + ": " + c.Message
	return &c
}
