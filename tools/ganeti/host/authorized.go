package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/noded/identity"
	"rolekey/sshkeys"
	"rolekey/tools/ganeti"
)

const (
	authorizedFile = "authorized_keys"
	retiredFile    = "retired_keys"
	maxComment     = 200
	editTries      = 100
	editPause      = 50 * time.Millisecond
)

// listAuthorizedFiles returns the names of root's key files: authorized_keys, which Ganeti writes, and
// authorized_keys2 if it exists, which sshd also reads by default.
func (l *Local) listAuthorizedFiles() []string {
	if info, err := os.Lstat(l.inRootSSH(authorizedFile + "2")); err == nil && info.Mode().IsRegular() {
		return []string{authorizedFile, authorizedFile + "2"}
	}
	return []string{authorizedFile}
}

// findOwner returns this machine's Rolekey cluster as an sshkeys.Owner, which identifies the
// authorized_keys lines that Rolekey manages. It returns the zero Owner if the machine is in no
// cluster.
func (l *Local) findOwner() (sshkeys.Owner, error) {
	id, err := identity.Read(l.layout.NodeDir())
	if id == nil {
		return sshkeys.Owner{}, err
	}
	return sshkeys.Owner{Cluster: id.Cluster}, nil
}

func (l *Local) listAuthorized() (lines []ganeti.KeyLine, err error) {
	owner, err := l.findOwner()
	for _, name := range l.listAuthorizedFiles() {
		text, readErr := readOptional(l.inRootSSH(name))
		lines = append(lines, describeLines(owner, l.inRootSSH(name), text)...)
		err = errors.Join(err, readErr)
	}
	return lines, err
}

// listSaved parses the authorized_keys lines saved in the named files of the adoption's state
// directory.
func (l *Local) listSaved(names ...string) (lines []ganeti.KeyLine, err error) {
	for _, name := range names {
		text, readErr := readOptional(l.inState(name))
		lines = append(lines, describeLines(sshkeys.Owner{}, "", text)...)
		err = errors.Join(err, readErr)
	}
	return lines, err
}

func describeLines(owner sshkeys.Owner, file string, text []byte) (lines []ganeti.KeyLine) {
	for _, k := range owner.ListForeignKeys(text, nil) {
		lines = append(lines, describeLine(k.Key, k.Options, k.Comment, file))
	}
	return lines
}

// describeLine builds a KeyLine from the parts of an authorized_keys line. Symbolic links in the file's
// path are resolved, so that a file is always reported under the same path.
func describeLine(key cluster.SSHKey, options []string, comment, file string) ganeti.KeyLine {
	if target, err := filepath.EvalSymlinks(file); err == nil && file != "" {
		file = target
	}
	return ganeti.KeyLine{
		Fingerprint: key.Fingerprint(),
		Type:        key.Type,
		HasOptions:  len(options) > 0,
		IsAuthority: slices.Contains(options, "cert-authority"),
		Comment:     safetext.CutToValidUTF8(comment, maxComment),
		File:        file,
	}
}

// RetireKeys implements ganeti.Machine.
func (l *Local) RetireKeys(ctx context.Context, fingerprints []string) error {
	return l.changeFiles(ctx, func() error {
		owner, err := l.findOwner()
		if err != nil {
			return err
		}

		for _, name := range l.listAuthorizedFiles() {
			retire := func(text []byte) ([]byte, error) {
				kept, retired := splitLines(owner, text, fingerprints)
				return kept, l.saveLines(retiredFiles[name], slices.Concat(retired...))
			}
			err = errors.Join(err, l.editAuthorized(ctx, name, retire))
		}
		return err
	})
}

// splitLines splits the content of an authorized_keys file into the text to keep and the lines to
// remove. A line is removed if its key has one of the given fingerprints. The parameter owner
// identifies a Rolekey cluster, and the lines that this cluster manages are always kept.
func splitLines(owner sshkeys.Owner, text []byte, fingerprints []string) (kept []byte, retired [][]byte) {
	chosen := map[int]bool{}
	for _, k := range owner.ListForeignKeys(text, nil) {
		chosen[k.Line] = slices.Contains(fingerprints, k.Key.Fingerprint())
	}
	for i, line := range slices.Collect(bytes.Lines(text)) {
		if chosen[i+1] {
			retired = append(retired, endLine(line))
		} else {
			kept = append(kept, line...)
		}
	}
	return kept, retired
}

// endLine appends a newline to text unless text is empty or already ends with one.
func endLine(text []byte) []byte {
	if len(text) == 0 || text[len(text)-1] == '\n' {
		return text
	}
	return append(slices.Clip(text), '\n')
}

// appendLines appends the given lines to the content of an authorized_keys file. A line is skipped if
// the file already has the same key without options. Lines that Rolekey manages are ignored in this
// comparison.
func appendLines(owner sshkeys.Owner, text []byte, lines []string) []byte {
	var have []cluster.SSHKey
	for _, k := range owner.ListForeignKeys(text, nil) {
		if len(k.Options) == 0 {
			have = append(have, k.Key)
		}
	}

	for _, line := range lines {
		if k, ok := parsePlainKey(line); ok && !slices.ContainsFunc(have, k.Key.Equal) {
			text = append(slices.Clip(endLine(text)), line+"\n"...)
			have = append(have, k.Key)
		}
	}
	return text
}

// parsePlainKey parses a single authorized_keys line. It reports false unless the line has a key and no
// options.
func parsePlainKey(line string) (sshkeys.ForeignKey, bool) {
	keys := sshkeys.Owner{}.ListForeignKeys([]byte(line), nil)
	if len(keys) != 1 || len(keys[0].Options) > 0 || strings.ContainsAny(line, "\r\n\x00") {
		return sshkeys.ForeignKey{}, false
	}
	return keys[0], true
}

// editAuthorized edits the named key file in root's .ssh directory, using the given function to compute
// the new content. A concurrent write by noded could undo the edit, so the edit is repeated until the
// content stays the same. editAuthorized also waits while another process has the file open for
// writing.
func (l *Local) editAuthorized(ctx context.Context, name string, change func([]byte) ([]byte, error)) error {
	account := sshkeys.Account{Name: findAccount(), UID: os.Geteuid(), GID: os.Getegid(), Home: l.layout.RootHome()}
	file := sshkeys.File{Path: l.inRootSSH(name), Account: account}

	err := sshkeys.ErrBusy
	for range editTries {
		done := false
		editErr := file.Edit(func(text []byte) ([]byte, error) {
			want, err := change(text)
			done = bytes.Equal(want, text)
			return want, err
		})

		if errors.Is(editErr, sshkeys.ErrWriting) {
			err = sshkeys.ErrWriting
			editErr = task.Pause(ctx, editPause, nil)
		}
		if done || editErr != nil {
			return editErr
		}
	}
	return fmt.Errorf("write %s: %w", file.Path, err)
}
