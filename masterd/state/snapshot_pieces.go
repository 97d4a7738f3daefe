package state

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
)

// This file encodes and decodes a snapshot's JSON without holding a second copy of the stored secrets
// and files, which can be most of a snapshot.

// encodePieces passes the canonical encoding of w to emit, in pieces that together equal the result of
// marshal. A piece is valid only until emit returns.
func (w snapshotWire) encodePieces(emit func([]byte) error) error {
	values := w.Grants.Values
	if len(values) > 0 {
		w.Grants.Values = [][]byte{nil} // a placeholder, which is encoded as null
	}
	rest, err := marshal(w)
	if err != nil {
		return err
	}
	if len(values) == 0 {
		return emit(rest)
	}

	// The last match is the placeholder, because only the salts follow it, and they are in base64.
	const member, placeholder = `"values":[`, "null"
	at := bytes.LastIndex(rest, []byte(member+placeholder)) + len(member)
	if err := emit(rest[:at]); err != nil {
		return err
	}

	var piece []byte
	for i, v := range values {
		piece = piece[:0]
		if i > 0 {
			piece = append(piece, ',')
		}
		piece = appendJSONBytes(piece, v)
		if err := emit(piece); err != nil {
			return err
		}
	}
	return emit(rest[at+len(placeholder):])
}

// appendJSONBytes appends v to b in the form that encoding/json gives to a byte slice.
func appendJSONBytes(b, v []byte) []byte {
	if v == nil {
		return append(b, "null"...)
	}
	b = base64.StdEncoding.AppendEncode(append(b, '"'), v)
	return append(b, '"')
}

// decodeCanonical decodes b into w, and accepts the same input as unmarshal. It avoids json.Decoder,
// which copies its input. An unknown member is refused all the same, because it is missing when w is
// encoded again.
func (w *snapshotWire) decodeCanonical(b []byte) error {
	if err := checkDepth(b); err != nil {
		return err
	}
	if json.Unmarshal(b, w) == nil && w.hasEncoding(b) {
		return nil
	}

	// Let unmarshal name the fault, such as an unknown member.
	return cmp.Or(unmarshal(b, new(snapshotWire)), errNotCanonical)
}

// hasEncoding reports whether b is the canonical encoding of w.
func (w snapshotWire) hasEncoding(b []byte) bool {
	err := w.encodePieces(func(piece []byte) error {
		rest, ok := bytes.CutPrefix(b, piece)
		if !ok {
			return errNotCanonical
		}
		b = rest
		return nil
	})
	return err == nil && len(b) == 0
}
