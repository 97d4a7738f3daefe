package ssconf

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"rolekey/internal/atomicfile"
)

// MaxFile is the largest file that Ganeti's readers accept, in bytes.
const MaxFile = 128 << 10

const mode = 0o444

// Dir is the directory that contains the ssconf files.
type Dir struct {
	Path func(name string) string // returns the path of the file for an entry of Names
}

// Write makes the ssconf files match texts, which is keyed by name, and writes only those that differ.
// If a text is missing or too long, it removes the file rather than leave an outdated value.
func (d Dir) Write(texts map[string]string) error { return d.Change(nil, texts) }

// Change is like Write, but skips the files whose text is unchanged. It assumes that the parameter
// before holds the current texts of the files. If that parameter is nil, Change checks all files.
func (d Dir) Change(before, texts map[string]string) error {
	var errs []error
	for _, name := range Names {
		old, had := before[name]
		if text, has := texts[name]; before == nil || had != has || old != text {
			errs = append(errs, d.writeOne(name, texts))
		}
	}
	return errors.Join(errs...)
}

func (d Dir) writeOne(name string, texts map[string]string) error {
	path := d.Path(name)
	text, ok := texts[name]
	switch {
	case !ok:
		return remove(path)
	case len(text) > MaxFile:
		return errors.Join(fmt.Errorf("ssconf_%s would have %d bytes, but Ganeti reads at most %d; the file is not written",
			name, len(text), MaxFile), remove(path))
	case hasContent(path, text):
		return nil
	}
	return atomicfile.Write(path, []byte(text), atomicfile.Derived(mode))
}

// hasContent reports whether the file at path contains exactly text and has the expected mode.
func hasContent(path, text string) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode() != mode || info.Size() != int64(len(text)) {
		return false
	}
	have, err := os.ReadFile(path)
	return err == nil && bytes.Equal(have, []byte(text))
}

// Remove removes all files, including temporary ones of an interrupted Write.
func (d Dir) Remove() error {
	var errs []error
	for _, name := range Names {
		path := d.Path(name)
		errs = append(errs, remove(path), remove(atomicfile.TempName(path)))
	}
	return errors.Join(errs...)
}

func remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove file: %w", err)
	}
	return nil
}
