package sshkeys

import (
	"bytes"
	"errors"
	"fmt"
)

// DisabledPrefix begins a foreign line that was commented out on request. The line follows
// unchanged, so removing the prefix restores it.
const DisabledPrefix = "# revoked by Rolekey: "

// CommentOut puts DisabledPrefix before the lines whose numbers, from 1, choose returns for the
// content. It replaces the file atomically and keeps its owner, mode and label. If somebody
// changes the file meanwhile, it calls choose again.
func (f File) CommentOut(choose func(content []byte) []int) error {
	return f.Edit(func(content []byte) ([]byte, error) { return prefixLines(content, choose(content)), nil })
}

// Edit replaces an authorized_keys file by what change returns for its content, with the care of
// CommentOut. If change fails, the file stays as it is.
func (f File) Edit(change func(content []byte) ([]byte, error)) error {
	for range tries {
		if err := f.edit(change); !errors.Is(err, errChanged) {
			return err
		}
	}
	return fmt.Errorf("write %s: %w", f.Path, ErrBusy)
}

func (f File) edit(change func([]byte) ([]byte, error)) error {
	old, err := f.read()
	if err != nil {
		return err
	}
	want, err := change(old.content)
	if err != nil || bytes.Equal(want, old.content) {
		return err
	}
	if len(want) > MaxFile {
		return fmt.Errorf("write %s: it would have more than %d MiB", f.Path, MaxFile>>20)
	}
	return f.explain(f.write(old, want, authorizedKeys))
}

func prefixLines(content []byte, numbers []int) (out []byte) {
	chosen := map[int]bool{}
	for _, n := range numbers {
		chosen[n] = true
	}
	n := 0
	for l := range bytes.Lines(content) {
		n++
		if chosen[n] {
			out = append(out, DisabledPrefix...)
		}
		out = append(out, l...)
	}
	return out
}
