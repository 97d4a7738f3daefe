package sshfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// placesFile lists the files to which the cluster's block was written, one on each line. It
// lets a later run of noded remove the block from files that sshd reads no longer. Otherwise
// revoked keys would stay there, and would open the node if sshd read the file again.
const placesFile = "authorized_keys_files"

// keyPlaces are those files.
type keyPlaces struct {
	file string
	list []string
	used map[string]bool // by this run
}

func openPlaces(dir string) (*keyPlaces, error) {
	p := &keyPlaces{file: filepath.Join(dir, placesFile), used: map[string]bool{}}
	text, err := os.ReadFile(p.file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return p, fmt.Errorf("read the list of files with keys of the cluster: %w", err)
	}
	for l := range strings.Lines(string(text)) {
		if l = strings.TrimSuffix(l, "\n"); filepath.IsAbs(l) {
			p.list = append(p.list, l)
		}
	}
	return p, nil
}

// add must be called before a file is written.
func (p *keyPlaces) add(path string) error {
	p.used[path] = true
	if slices.Contains(p.list, path) {
		return nil
	}
	p.list = append(p.list, path)
	return p.save()
}

func (p *keyPlaces) drop(path string) error {
	p.list = slices.DeleteFunc(p.list, func(l string) bool { return l == path })
	return p.save()
}

func (p *keyPlaces) save() error {
	text := ""
	for _, l := range p.list {
		text += l + "\n"
	}
	return atomicfile.Write(p.file, []byte(text), atomicfile.Durable(0o600))
}

func (f *Files) openPlaces() *keyPlaces {
	if f.keys.places == nil {
		p, err := openPlaces(f.cfg.Paths.NodeDir())
		if err != nil {
			f.cfg.Log.Warn("old keys may be left in files that an earlier run has written", zap.Error(err))
		}
		f.keys.places = p
	}
	return f.keys.places
}

// put writes the block to the files that it belongs in, and removes it from all others. It
// returns a report for each file of the first kind. If sshd reads no file at all no key is
// accepted, and that is no error: nobody gets in who should not.
func (f *Files) put(set *sshd.Settings, b sshkeys.Block) (reports map[string]sshkeys.Report, err error) {
	places := f.openPlaces()
	reports = map[string]sshkeys.Report{}
	b.Listed = f.history().HasKey
	before := slices.Clone(places.list)
	var marked []string
	for _, file := range set.Targets {
		if b.Len() > 0 {
			f.logUnsaved(places.add(file.Path))
		}
		report, applyErr := f.asWriter(file).Apply(b)
		reports[file.Path], err = report, errors.Join(err, applyErr)
		if b.Len() > 0 && !errors.Is(applyErr, sshkeys.ErrUnsafe) {
			marked = append(marked, file.Path)
		}
	}
	err = errors.Join(err, f.clear(set, b, err != nil || len(set.Targets) == 0))
	for _, path := range marked {
		f.marker.keepMark(path, !slices.Contains(before, path))
	}
	f.marker.deleteMarks(before, marked)
	return reports, err
}

// clear removes the block from the files that it does not belong in. failed says that it is
// not in the right files either. Then the wrong files keep those of their keys that are still
// authorized, so that nobody is locked out.
func (f *Files) clear(set *sshd.Settings, b sshkeys.Block, failed bool) error {
	wrong := slices.Clone(set.Others)
	for _, path := range f.keys.places.list {
		if !sshd.HasPath(set.Targets, path) && !sshd.HasPath(set.Others, path) {
			wrong = append(wrong, set.File(path))
		}
	}
	var errs []error
	for _, file := range wrong {
		if !file.Holds(b) {
			continue
		}
		left := b.Without()
		// An sshd that has not read its new configuration yet still reads the old file.
		waiting := f.keys.places.used[file.Path] && !sshd.HasPath(set.Others, file.Path)
		if failed || waiting {
			left = b
		}
		if _, err := f.asWriter(file).Apply(left); err != nil {
			errs = append(errs, fmt.Errorf("old keys of the cluster may be left in %s: %w", file.Path, err))
		}
	}
	f.forgetPlaces(set, b)
	return errors.Join(errs...)
}

// forgetPlaces drops the files from the list that have nothing of the block left.
func (f *Files) forgetPlaces(set *sshd.Settings, b sshkeys.Block) {
	places := f.keys.places
	for _, path := range slices.Clone(places.list) {
		file := sshkeys.File{Path: path}
		if !sshd.HasPath(set.Targets, path) && !places.used[path] && !file.Holds(b) {
			f.logUnsaved(places.drop(path))
		}
	}
}

// logUnsaved logs an error that does not keep the keys from being written.
func (f *Files) logUnsaved(err error) {
	if err != nil {
		f.cfg.Log.Warn("the list of files with keys of the cluster cannot be saved", zap.Error(err))
	}
}
