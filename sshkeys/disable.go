package sshkeys

import (
	"bytes"
	"errors"
	"fmt"
)

// DisabledPrefix comments out a line of authorized_keys. It is used when the administrator asks Rolekey
// to disable a line that somebody else wrote. The original text follows unchanged, so removing the
// prefix restores the line.
const DisabledPrefix = "# revoked by Rolekey: "

// CommentOut disables lines of the file by prepending DisabledPrefix. The callback receives the file's
// content and returns the 1-based numbers of the lines to disable. The file is replaced atomically and
// keeps its owner, mode and SELinux label. If another process modifies the file in the meantime, the
// callback is called again.
func (f File) CommentOut(choose func(content []byte) []int) error {
	return f.Edit(func(content []byte) ([]byte, error) { return prefixLines(content, choose(content)), nil })
}

// Edit passes the content of an authorized_keys file to the callback, and replaces the file with the
// result. Like CommentOut, Edit is atomic, preserves the file's metadata and retries after a concurrent
// modification. If the callback fails, the file is left untouched.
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
