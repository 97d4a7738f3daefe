// Package delta describes a JSON text by its difference from another one.
//
// A delta is a sequence of instructions. Each begins with an unsigned varint n. If n is even, n/2
// bytes follow that are appended to the result. If n is odd, another varint follows: the offset in
// the base from which n/2 bytes are appended.
package delta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
)

// minCopy is the shortest piece for which a copy from a new offset is shorter than the piece.
const minCopy = 8

// ErrInvalid is the error for a delta that is malformed, or does not fit its base or the limit.
var ErrInvalid = errors.New("the delta is not valid")

// splitPieces cuts a text after each closing brace, so that a changed object affects only its own pieces.
func splitPieces(text []byte) iter.Seq[[]byte] { return bytes.SplitAfterSeq(text, []byte("}")) }

func indexPieces(base []byte) map[string]int {
	offsets := map[string]int{}
	at := 0
	for piece := range splitPieces(base) {
		if _, known := offsets[string(piece)]; !known {
			offsets[string(piece)] = at
		}
		at += len(piece)
	}
	return offsets
}

// writer joins adjacent copies. The one that is not written yet is base[from:to].
type writer struct {
	out      []byte
	from, to int
}

func (w *writer) flushCopy() {
	if w.to > w.from {
		w.out = binary.AppendUvarint(w.out, uint64(w.to-w.from)<<1|1)
		w.out = binary.AppendUvarint(w.out, uint64(w.from))
	}
	w.from = w.to
}

// Make returns the delta that turns base into next.
func Make(base, next []byte) []byte {
	offsets := indexPieces(base)
	w := writer{}
	for piece := range splitPieces(next) {
		if bytes.HasPrefix(base[w.to:], piece) {
			w.to += len(piece)
			continue
		}
		w.flushCopy()
		if at, ok := offsets[string(piece)]; ok && len(piece) >= minCopy {
			w.from, w.to = at, at+len(piece)
		} else {
			w.out = append(binary.AppendUvarint(w.out, uint64(len(piece))<<1), piece...)
		}
	}
	w.flushCopy()
	return w.out
}

// Apply returns the text that a delta makes of base. It refuses a result of more than limit bytes.
func Apply(base, delta []byte, limit int) ([]byte, error) {
	var out []byte
	for len(delta) > 0 {
		piece, rest, ok := readInstruction(base, delta)
		if !ok || len(piece) > limit-len(out) {
			return nil, ErrInvalid
		}
		out = append(out, piece...)
		delta = rest
	}
	return out, nil
}

// readInstruction returns the bytes that the first instruction appends, and the other instructions.
func readInstruction(base, delta []byte) (piece, rest []byte, ok bool) {
	n, size := binary.Uvarint(delta)
	if size <= 0 {
		return nil, nil, false
	}
	length := n >> 1
	rest = delta[size:]
	if n&1 == 0 {
		if length > uint64(len(rest)) {
			return nil, nil, false
		}
		return rest[:length], rest[length:], true
	}
	at, size := binary.Uvarint(rest)
	if size <= 0 || at > uint64(len(base)) || length > uint64(len(base))-at {
		return nil, nil, false
	}
	return base[at : at+length], rest[size:], true
}
