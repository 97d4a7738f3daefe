package sshkeys

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// patchInPlace changes a file in place that cannot be replaced. It needs no space on
// the disk and moves no byte:
//
//   - If the block does not have the key of a line of ours, a mark overwrites the
//     beginning of that line, and makes it a comment.
//   - If the key stays but the line changes, for example its expiry, the line is
//     updated, unless it would grow.
//   - A line that lacks verify-required, and has no room for it, becomes a comment.
//   - A missing key gets the place of a revoked line that is long enough. So the key of
//     a new master is added where that of the old one is removed.
//
// The next Splice recognises all of this, and writes a regular block.
// Report.Disabled counts the revoked lines that are comments, including those of
// earlier calls. Report.InPlace counts the lines that were written.
func (f File) patchInPlace(old []byte, b Block, r *Report) error {
	patches, off := planPatches(old, b)
	r.Disabled = off
	if len(patches) == 0 {
		return nil
	}
	if err := f.patch(old, patches, r); err != nil {
		return fmt.Errorf("change lines of %s in place: %w", f.Path, err)
	}
	return nil
}

// patch is the new text of one line. If the text is empty, the line becomes a
// comment.
type patch struct {
	at      int64 // of the line
	was     string
	text    string
	revoked bool // the line's key must open nothing
}

// planPatches returns the patches in the order in which they must be made, and the
// number of lines that are comments already.
func planPatches(old []byte, b Block) (patches []patch, off int) {
	p := planner{wanted: map[string]bool{}, current: map[string]bool{}}
	needsPIN := map[string]bool{}
	for _, l := range b.lines {
		p.wanted[l.text], p.current[l.key] = true, true
		needsPIN[l.key] = requiresPIN(l.text)
	}

	p.collect(old, b)
	for _, l := range b.lines {
		if !p.there[l.text] {
			p.findSlot(l)
		}
	}

	for _, s := range p.slots {
		switch {
		case s.taken:
		case s.key == "":
			off++
		case !p.current[s.key], needsPIN[s.key] && !requiresPIN(s.text):
			// Revoked keys are disabled before anything is added.
			patches = append(patches, patch{at: s.at, was: s.text, revoked: true})
		}
	}

	return append(patches, p.placed...), off
}

func requiresPIN(line string) bool {
	e, _ := readEntry([]byte(line))
	return e.readKeyOptions().VerifyRequired
}

// slot is the place of a line of ours that may be overwritten.
type slot struct {
	at    int64
	text  string // without the end of the line
	key   string // "" if it is a comment already
	taken bool
}

type planner struct {
	wanted, current map[string]bool // texts and keys of the block
	there           map[string]bool // texts that need not be written
	slots           []slot
	placed          []patch
}

func (p *planner) collect(old []byte, b Block) {
	p.there = map[string]bool{}
	lines, drop, _ := b.owner().claimFile(old, b.file)
	at := int64(0)
	for i, l := range lines {
		if drop[i] && (l.kind == keyLine || l.kind == cutLine) {
			text := strings.TrimRight(string(l.bytes), "\r\n")
			if trimmed := strings.Trim(text, blanks); p.wanted[trimmed] {
				p.there[trimmed] = true
			} else {
				p.slots = append(p.slots, slot{at: at, text: text, key: l.key})
			}
		}
		at += int64(len(l.bytes))
	}
}

// findSlot finds room for a line: first that of the same key, then that of a revoked
// key, then that of a comment.
func (p *planner) findSlot(l blockLine) {
	fits := []func(s slot) bool{
		func(s slot) bool { return s.key == l.key },
		func(s slot) bool { return s.key != "" && !p.current[s.key] },
		func(s slot) bool { return s.key == "" },
	}
	for _, fit := range fits {
		for i, s := range p.slots {
			if s.taken || !fit(s) || len(s.text) < len(l.text) {
				continue
			}
			p.slots[i].taken = true
			text := l.text + strings.Repeat(" ", len(s.text)-len(l.text))
			p.placed = append(p.placed, patch{at: s.at, was: s.text, text: text, revoked: s.key != "" && s.key != l.key})
			return
		}
	}
}

// patch makes the changes to the file, which must still have the content old. If
// one fails, it still tries the others.
func (f File) patch(old []byte, patches []patch, r *Report) (err error) {
	h, err := f.chooseFS().OpenFile(f.Path, os.O_RDWR|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	now, err := io.ReadAll(io.LimitReader(h, MaxFile+1))
	if err != nil {
		return err
	}
	if !bytes.Equal(now, old) {
		return errChanged
	}
	var errs []error
	for _, p := range patches {
		errs = append(errs, p.write(h, r))
	}
	return errors.Join(append(errs, h.Sync())...)
}

// write makes one change, with one small write. So neither a reader nor a crash of
// this process finds half a line. After a power failure there may be half a mark,
// which is a comment as well, or half a key, which opens nothing.
func (p patch) write(h io.WriterAt, r *Report) error {
	var err error
	if p.text != "" {
		from, to := findChangedRange(p.was, p.text)
		if _, err = h.WriteAt([]byte(p.text[from:to]), p.at+int64(from)); err == nil {
			r.InPlace++
		}
	}
	if p.revoked && (p.text == "" || err != nil) {
		_, offErr := h.WriteAt([]byte(offPrefix), p.at)
		err = errors.Join(err, offErr)
		if offErr != nil {
			return err
		}
	}
	if p.revoked {
		r.Disabled++
	}
	r.Changed = true
	return err
}

// findChangedRange returns the shortest range that contains all differences between two
// texts of the same length.
func findChangedRange(a, b string) (from, to int) {
	to = len(b)
	for from < to && a[from] == b[from] {
		from++
	}
	for to > from && a[to-1] == b[to-1] {
		to--
	}
	return from, to
}
