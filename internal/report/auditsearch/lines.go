package auditsearch

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"rolekey/internal/report/audit"
)

const (
	bufferSize = 64 << 10 // must exceed audit.MaxLine
	headSize   = 1 << 20  // how many bytes of a file readFirstTime examines at most
	startSize  = 512      // how many bytes of a file usually hold its first line
)

var errUnreadable = errors.New("the file cannot be opened")

// reader reads the lines of one file after another, with the same buffers.
type reader struct {
	lines, compressed *bufio.Reader
	gzip              gzip.Reader
}

func newReader() *reader {
	return &reader{lines: bufio.NewReaderSize(nil, bufferSize), compressed: bufio.NewReader(nil)}
}

// cancelableReader is a reader that fails once its context is done.
type cancelableReader struct {
	ctx context.Context
	io.Reader
}

func (c cancelableReader) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.Reader.Read(b)
}

// readLines calls visit for each line in the first limit bytes of f's content, until visit returns false. The
// line has no newline, and is valid only during the call. It is nil if it is too long to be an event.
func (r *reader) readLines(ctx context.Context, f *file, limit int64, visit func(text []byte) bool) error {
	if f.handle == nil {
		return errUnreadable
	}

	var content io.Reader = io.NewSectionReader(f.handle, 0, f.size)
	if f.isGzipped() {
		r.compressed.Reset(cancelableReader{ctx, content}) // compressed data can be long without any output
		if err := r.gzip.Reset(r.compressed); err != nil {
			return err
		}
		content = &r.gzip
	}
	r.lines.Reset(cancelableReader{ctx, io.LimitReader(content, limit)})

	for {
		text, err := r.lines.ReadSlice('\n')
		isTooLong := len(text) > audit.MaxLine
		for errors.Is(err, bufio.ErrBufferFull) {
			_, err = r.lines.ReadSlice('\n')
		}

		isLast := errors.Is(err, io.EOF)
		switch {
		case err != nil && !isLast:
			return err
		case isTooLong:
			text = nil
		case isLast && (len(text) == 0 || (f.rotationSuffix == "" && !json.Valid(text))):
			return nil // the daemon may still be writing the last line of the current file
		}

		if !visit(bytes.TrimSuffix(text, []byte("\n"))) || isLast {
			return nil
		}
	}
}

// readFirstTime returns the time of the first event in f, or the zero time if it finds none.
func (r *reader) readFirstTime(ctx context.Context, f *file) (first time.Time) {
	// Each search does this for every file, and gzip would unpack 32 KiB before it yields a line. So try the
	// file's first bytes alone.
	start := *f
	start.size = min(f.size, startSize)

	for _, part := range []*file{&start, f} {
		_ = r.readLines(ctx, part, headSize, func(text []byte) bool { // a search that needs the file reports the error
			if l, ok := decodeLine(text); ok {
				first = l.Time
			}
			return first.IsZero()
		})
		if !first.IsZero() {
			break
		}
	}
	return first
}

// decodeLine returns the event in text. The boolean result is false if the line is damaged.
func decodeLine(text []byte) (*audit.Line, bool) {
	var l audit.Line
	if len(text) > audit.MaxLine || json.Unmarshal(text, &l) != nil {
		return nil, false
	}
	l.Time = l.Time.UTC()
	return &l, isPlausible(l.Time) && isWord(string(l.Act))
}

// peekLine returns the time and act of a line without decoding it, which is many times faster. The boolean
// result is false unless the line has the layout of package audit and appears to be complete.
func peekLine(text []byte) (t time.Time, act []byte, ok bool) {
	rest, ok := bytes.CutPrefix(text, []byte(`{"time":"`))
	end := bytes.IndexByte(rest, '"')
	if !ok || end < 0 || t.UnmarshalText(rest[:end]) != nil {
		return t, nil, false
	}

	// A quote inside a JSON string is escaped, so a value cannot imitate the field's name.
	_, rest, ok = bytes.Cut(rest[end:], []byte(`,"act":"`))
	end = bytes.IndexByte(rest, '"')
	if !ok || end < 0 {
		return t, nil, false
	}

	isComplete := text[len(text)-1] == '}' && bytes.Count(text, []byte("{")) == bytes.Count(text, []byte("}"))
	return t, rest[:end], isComplete && bytes.IndexByte(text, 0) < 0
}

// place is the position of an event in its log.
type place struct {
	file     int       // the index of the file
	isFirst  bool      // the event is the first of the file
	previous time.Time // the time of the event before it, or else the earliest time that the file can have
}

// visitor receives the contents of a file from readEvents.
type visitor interface {
	// wants reports whether a line must be decoded and passed to addEvent. It is not called for a line whose layout
	// peekLine does not know; such a line is always passed.
	wants(t time.Time, act, text []byte) bool

	addEvent(l *audit.Line, at place)

	// endFile receives the index of a file after its last event, and the time of that event. The time is zero if the
	// file has no event.
	endFile(file int, last time.Time)

	// addGap receives lines or files that could not be read, and that were written between from and to.
	addGap(kind GapKind, count int64, from, to time.Time)
}

// readEvents passes the events and gaps of files[i] to v, in the order in which they were written. It returns
// an error only if ctx is done.
func (r *reader) readEvents(ctx context.Context, files []*file, i int, v visitor) error {
	f := files[i]
	previous := f.span.since
	isFirst := true
	var damaged int64
	var damagedAfter time.Time

	err := r.readLines(ctx, f, 1<<62, func(text []byte) bool {
		var l *audit.Line
		t, act, ok := peekLine(text)
		if !ok || v.wants(t, act, text) {
			if l, ok = decodeLine(text); !ok {
				if damaged == 0 {
					damagedAfter = previous
				}
				damaged++
				return true
			}
			t = l.Time
		}

		if damaged > 0 && !t.Before(damagedAfter) { // a line that was written late does not date the damage
			v.addGap(LinesDamaged, damaged, damagedAfter, t)
			damaged = 0
		}
		if l != nil {
			v.addEvent(l, place{i, isFirst, previous})
		}
		previous = t
		isFirst = false
		return true
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	if isFirst {
		v.endFile(i, time.Time{})
	} else {
		v.endFile(i, previous)
	}

	end := findNextStart(files[i+1:], previous)
	if damaged > 0 {
		v.addGap(LinesDamaged, damaged, damagedAfter, end)
	}
	if err != nil || f.hasShrunk() { // gzip finds damage only at the end, so all of the file is unreliable
		v.addGap(Unreadable, 1, cmp.Or(f.first, f.span.since).Add(-maxDelay), end)
	}
	if f.missingAfter > 0 {
		v.addGap(FilesMissing, f.missingAfter, previous, end)
	}
	return nil
}

// findNextStart returns the first start of one of the files that is not before t, or endOfTime.
func findNextStart(files []*file, t time.Time) time.Time {
	for _, f := range files {
		if !f.first.IsZero() && !f.first.Before(t) {
			return f.first
		}
	}
	return endOfTime
}
