package sshkeys

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"rolekey/internal/bounded"

	"golang.org/x/sys/unix"
)

// patchInPlace applies block b by overwriting lines in an authorized_keys file that cannot be replaced.
// It needs no free disk space, and every line keeps its offset and length:
//
//   - A managed line whose key is not in b is commented out by overwriting its
//     beginning with offPrefix.
//   - A line whose key stays but whose text changes, for example in its expiry, is
//     updated unless it would grow.
//   - A line that needs the option verify-required but has no room for it is
//     commented out.
//   - A new key overwrites a revoked line that is long enough. For example, a new
//     master's key takes the place of the old master's key.
//
// The next Splice recognizes these edits and writes a regular block. r.Disabled counts the revoked
// lines that have been disabled, including those commented out by earlier calls. r.InPlace counts the
// lines that were rewritten.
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

// patch is an in-place edit of one authorized_keys line. The field "was" holds the old line, and the
// field "text" holds the new line. If the new line is empty, the old line is commented out.
type patch struct {
	at      int64 // byte offset of the line in the file
	was     string
	text    string
	revoked bool // true if the key in the old line must be disabled
}

// planPatches computes the in-place edits that apply block b to the given file content. The edits must
// be made in the returned order. The second result counts the cluster's lines that are already
// commented out and need no edit.
func planPatches(old []byte, b Block) (patches []patch, off int) {
	p := planner{wanted: map[string]bool{}, current: map[string]bool{}}
	needsPIN := map[string]bool{}
	for _, l := range b.lines {
		p.wanted[l.text], p.current[l.key] = true, true
		needsPIN[l.key] = requiresPIN(l.text)
	}

	p.collect(old, b)
	for _, l := range b.lines {
		if !p.inFile[l.text] {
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

// slot is an existing Rolekey line in authorized_keys that may be overwritten in place.
type slot struct {
	at    int64
	text  string // current text, without the line terminator
	key   string // blob of the line's key; empty if the line is already commented out
	taken bool
}

type planner struct {
	wanted, current map[string]bool // the new block's line texts (wanted) and key blobs (current)
	inFile          map[string]bool // wanted lines that are already in the file
	slots           []slot
	placed          []patch
}

func (p *planner) collect(old []byte, b Block) {
	p.inFile = map[string]bool{}
	lines, drop, _ := b.owner().claimFile(old, b.file)

	at := int64(0)
	for i, l := range lines {
		if drop[i] && (l.kind == keyLine || l.kind == cutLine) {
			text := strings.TrimRight(string(l.bytes), "\r\n")
			if trimmed := strings.Trim(text, blanks); p.wanted[trimmed] {
				p.inFile[trimmed] = true
			} else {
				p.slots = append(p.slots, slot{at: at, text: text, key: l.key})
			}
		}
		at += int64(len(l.bytes))
	}
}

// findSlot picks an existing line that is long enough to be overwritten with l, and adds the edit to
// p.placed. It prefers a line with the same key, then a line with a revoked key, then a commented-out
// line. If no line fits, l is left out.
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

// patch edits the file in place. The parameter old is the expected content; if the file differs,
// patch returns errChanged. If one edit fails, the remaining edits are still attempted.
func (f File) patch(old []byte, patches []patch, r *Report) (err error) {
	h, err := f.chooseFS().OpenFile(f.Path, os.O_RDWR|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.Close()) }()

	now, err := bounded.ReadStart(h, MaxFile+1)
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

// write applies p with one small write, so that neither a concurrent reader nor a crash of this process
// can observe half a line. A power failure can tear the write, but harmlessly: a partial offPrefix
// still makes the line a comment, and a partial key gives no access.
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
