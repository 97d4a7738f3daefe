package gossip

import "github.com/hashicorp/memberlist"

// memberlist encodes each message, and each member of a push/pull, as one MessagePack map from
// names to numbers and strings. This file accepts that form and no other, because memberlist
// allocates memory for the claimed size of a value, and keeps values of any size.

// fieldSizes maps each field name of memberlist's messages to the maximum length in bytes of a string
// in that field. Checking the fields' types is left to memberlist.
var fieldSizes = map[string]uint64{
	"SeqNo": 0, "Incarnation": 0, "State": 0, "Port": 0, "SourcePort": 0, "Nack": 0,
	"Nodes": 0, "UserStateLen": 0, "Join": 0, "Payload": 0,
	"Name": maxName, "Node": maxName, "From": maxName, "SourceNode": maxName,
	"Addr": maxAddr, "Target": maxAddr, "SourceAddr": maxAddr,
	"Vsn": 6, "Meta": memberlist.MetaMaxSize, "Error": maxPacket,
}

const (
	maxName = 36 // length of a member name, which is a UUID in text form
	maxAddr = 16
)

// record holds the numeric fields of a MessagePack map that are needed to validate a push/pull message.
type record struct{ nodes, userStateLen, state uint64 }

// readRecord parses the MessagePack map at the start of b, and returns the data after it in rest. ok is
// false if the map is malformed, or has an unknown or oversized field.
func readRecord(b []byte) (r record, rest []byte, ok bool) {
	if len(b) == 0 || b[0]&0xf0 != 0x80 {
		return r, nil, false
	}

	rest = b[1:]
	for range b[0] & 0x0f {
		var name, v value
		if name, rest, ok = readValue(rest); !ok {
			return r, nil, false
		}
		most, known := fieldSizes[string(name.text)]
		if v, rest, ok = readValue(rest); !ok || !known || uint64(len(v.text)) > most {
			return r, nil, false
		}

		switch string(name.text) {
		case "Nodes":
			r.nodes = v.number
		case "UserStateLen":
			r.userStateLen = v.number
		case "State":
			r.state = v.number
		}
	}

	return r, rest, true
}

// value is a decoded MessagePack string or number. Nil and booleans decode to the zero value.
type value struct {
	text   []byte
	number uint64
}

// readValue reads a string, a number that is not negative, a boolean or nil.
func readValue(b []byte) (v value, rest []byte, ok bool) {
	if len(b) == 0 {
		return v, nil, false
	}

	var size uint64
	switch c, b := b[0], b[1:]; {
	case c < 0x80:
		return value{number: uint64(c)}, b, true
	case c == 0xc0, c == 0xc2, c == 0xc3: // nil, false, true
		return v, b, true
	case c >= 0xcc && c <= 0xd3: // integers: unsigned up to 0xcf, signed from 0xd0
		v.number, rest, ok = readNumber(b, 1<<(c&3))
		return v, rest, ok && (c < 0xd0 || b[0] < 0x80)
	case c >= 0xa0 && c < 0xc0:
		size = uint64(c & 0x1f)
		rest = b
		ok = true
	case c == 0xda:
		size, rest, ok = readNumber(b, 2)
	}

	if !ok || size > uint64(len(rest)) {
		return v, nil, false
	}
	return value{text: rest[:size]}, rest[size:], true
}

// readNumber reads a big-endian number with the given number of bytes from the start of b.
func readNumber(b []byte, bytes int) (n uint64, rest []byte, ok bool) {
	if len(b) < bytes {
		return 0, nil, false
	}
	for _, c := range b[:bytes] {
		n = n<<8 | uint64(c)
	}
	return n, b[bytes:], true
}
