package rpc

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"io"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Limits for decoding messages that carry maps and roster documents. For comparison, a full roster has
// up to 65 documents.
const (
	maxPiece = 3 << 19 // bytes of one map or document, in base64
	maxDocs  = 1024
	maxItems = 16 + 8*candmap.MaxSignatures // commas in one envelope's JSON, as a bound on its number of values
	maxPull  = 8 << 20                      // bytes of a MapPull reply, whose payloads total 4 MiB before encoding
)

// pieces is a reader that limits how many bytes the JSON decoder can read for a single map or roster
// document. This bounds the decoder's memory. The field left counts the remaining bytes, and is reset
// for each map or document.
type pieces struct {
	r    io.Reader
	left int
	err  error // read error from r, or the error for exceeding the limit
}

// Read implements io.Reader.
func (p *pieces) Read(b []byte) (int, error) {
	if p.left <= 0 {
		p.err = errTooLarge(maxPiece)
		return 0, p.err
	}
	n, err := p.r.Read(b[:min(len(b), p.left)])
	p.left -= n
	if err != nil && err != io.EOF {
		p.err = err
	}
	return n, err
}

// readDelivery decodes body into d as a stream. So it never holds the whole JSON text in memory, and a
// sender cannot exhaust memory with an endless list of empty elements.
func readDelivery(body io.Reader, d *MapDelivery) error {
	broke, err := readPieces(body, func(name string, dec *json.Decoder, in *pieces) error {
		switch name {
		case "maps":
			return readMaps(dec, in, &d.Maps, true)
		case "delta":
			in.left = maxPiece
			d.Delta = new(MapDelta)
			return readDelta(dec, d.Delta)
		case "docs":
			return readList(dec, in, maxDocs, func() error {
				var doc []byte
				err := dec.Decode(&doc)
				d.Docs = append(d.Docs, doc)
				return err
			})
		}
		return cluster.Errorf(cluster.CodeBadFormat, "unknown field %.40q", name)
	})

	if broke != nil {
		return bodyError(broke)
	}
	return err
}

func readDelta(dec *json.Decoder, d *MapDelta) error {
	return readMembers(dec, func(name string) error {
		switch name {
		case "base":
			return dec.Decode(&d.Base)
		case "envelope":
			var one []candmap.Envelope
			err := readMap(dec, &one, true)
			if err == nil {
				d.Envelope = one[0]
			}
			return err
		}
		return cluster.Errorf(cluster.CodeBadFormat, "unknown field %.40q", name)
	})
}

// readPull decodes another node's reply to MethodMapGet into p as a stream, with limited memory. It
// ignores unknown fields, because that node may run a newer release.
func readPull(body io.Reader, p *MapPull) error {
	broke, err := readPieces(body, func(name string, dec *json.Decoder, in *pieces) error {
		switch name {
		case "maps":
			return readMaps(dec, in, &p.Maps, false)
		case "beacon":
			var one []candmap.Envelope
			err := readMap(dec, &one, false)
			if err == nil && one[0].PayloadType != "" {
				p.Beacon = &one[0]
			}
			return err
		case "stale":
			return dec.Decode(&p.Stale)
		}
		return dec.Decode(new(json.RawMessage))
	})
	return cmp.Or(broke, err)
}

func readMaps(dec *json.Decoder, in *pieces, to *[]candmap.Envelope, strict bool) error {
	return readList(dec, in, candmap.MaxChain, func() error { return readMap(dec, to, strict) })
}

// readMap decodes one envelope and appends it to *to. It first counts the commas, to reject an envelope
// with too many signatures before decoding them. If strict is true, unknown fields are an error.
func readMap(dec *json.Decoder, to *[]candmap.Envelope, strict bool) error {
	var raw json.RawMessage
	if err := dec.Decode(&raw); err != nil {
		return err
	}
	if bytes.Count(raw, []byte{','}) > maxItems {
		return errTooLarge(candmap.MaxEnvelope)
	}

	var e candmap.Envelope
	read := json.Unmarshal
	if strict {
		read = decodeStrictly
	}
	err := read(raw, &e)
	*to = append(*to, e)
	return err
}

// readPieces reads a JSON object from body, and calls the callback to decode each member of the object.
// The first result is non-nil if reading failed or exceeded the size limit. The second result is the
// decoding error.
func readPieces(body io.Reader, member func(name string, dec *json.Decoder, in *pieces) error) (broke, err error) {
	in := &pieces{r: body, left: maxPiece}
	dec := json.NewDecoder(in)
	err = readMembers(dec, func(name string) error { return member(name, dec, in) })
	if err == nil {
		if _, end := dec.Token(); end != io.EOF {
			err = cluster.Errorf(cluster.CodeBadFormat, "body: there is more data after the JSON document")
		}
	}
	if err != nil && cluster.CodeOf(err) == cluster.CodeInternal {
		err = cluster.Errorf(cluster.CodeBadFormat, "body: %.200v", err)
	}
	return in.err, err
}

func readMembers(dec *json.Decoder, member func(name string) error) error {
	if err := expectDelimiter(dec, json.Delim('{')); err != nil {
		return err
	}

	for dec.More() {
		name, err := dec.Token()
		if err != nil {
			return err
		}
		text, _ := name.(string) // json.Decoder always returns an object key as a string
		if err := member(text); err != nil {
			return err
		}
	}

	return expectDelimiter(dec, json.Delim('}'))
}

// readList reads a JSON array or null, and calls the callback to decode each item. The argument most is
// the maximum number of items.
func readList(dec *json.Decoder, in *pieces, most int, element func() error) error {
	first, err := dec.Token()
	if err != nil || first == nil {
		return err
	}
	if first != json.Delim('[') {
		return cluster.Errorf(cluster.CodeBadFormat, "body: want a list")
	}

	for n := 0; dec.More(); n++ {
		if n == most {
			return cluster.Errorf(cluster.CodeTooLarge, "more than %d elements in a list", most)
		}
		in.left = maxPiece
		if err := element(); err != nil {
			return err
		}
	}

	return expectDelimiter(dec, json.Delim(']'))
}

func expectDelimiter(dec *json.Decoder, what json.Delim) error {
	got, err := dec.Token()
	if err == nil && got != what {
		err = cluster.Errorf(cluster.CodeBadFormat, "body: want %s", what)
	}
	return err
}

// writePull writes the same JSON as json.Marshal(p), but encodes one map at a time. Otherwise a peer
// that reads slowly in several concurrent calls would make the server hold several encoded copies of
// all the maps.
func writePull(to io.Writer, p *MapPull) error {
	w := bufio.NewWriter(to) // keeps the first write error, which Flush returns
	value := func(v any) {
		if text, err := json.Marshal(v); err == nil { // marshaling an envelope cannot fail
			_, _ = w.Write(text)
		}
	}

	_, _ = w.WriteString(`{"maps":`)
	if p.Maps == nil {
		value(nil)
	} else {
		_ = w.WriteByte('[')
		for i := range p.Maps {
			if i > 0 {
				_ = w.WriteByte(',')
			}
			value(&p.Maps[i])
		}
		_ = w.WriteByte(']')
	}

	_, _ = w.WriteString(`,"beacon":`)
	value(p.Beacon)
	if p.Stale {
		_, _ = w.WriteString(`,"stale":true`)
	}
	_ = w.WriteByte('}')
	return w.Flush()
}
