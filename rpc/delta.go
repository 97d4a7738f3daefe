package rpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
)

// This file encodes a JSON text as its difference from another text, called the base.
//
// A delta is a sequence of instructions, each of which begins with an unsigned varint n. If n is even,
// it is followed by n/2 literal bytes to append to the result. If n is odd, it is followed by a second
// varint, the offset in the base from which to copy n/2 bytes to the result.

// minCopy is the minimum length in bytes of a piece of text that gets its own copy instruction. Shorter
// pieces are written literally, because the instruction would not save space.
const minCopy = 8

// errInvalidDelta is returned by Apply if a delta is malformed, refers to bytes outside the base, or would
// produce a result that exceeds the size limit.
var errInvalidDelta = errors.New("the delta is not valid")

// splitPieces splits text after each closing brace, so that a change to one JSON object leaves the
// pieces of the other objects intact.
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

// writer builds a delta. It merges copies of adjacent ranges of the base text into one instruction. The
// field out holds the instructions written so far. The other two fields delimit the range that still
// needs a copy instruction.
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

// MakeDelta returns the delta that turns the first text into the second.
func MakeDelta(base, next []byte) []byte {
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

// ApplyDelta applies delta to base and returns the resulting text. It returns errInvalidDelta if the delta is
// invalid or the result would exceed limit bytes.
func ApplyDelta(base, delta []byte, limit int) ([]byte, error) {
	var out []byte
	for len(delta) > 0 {
		piece, rest, ok := readInstruction(base, delta)
		if !ok || len(piece) > limit-len(out) {
			return nil, errInvalidDelta
		}
		out = append(out, piece...)
		delta = rest
	}
	return out, nil
}

// readInstruction decodes the first instruction of delta. It returns the bytes to append to the result,
// and the remainder of delta. ok is false if the instruction is malformed or out of range.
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
