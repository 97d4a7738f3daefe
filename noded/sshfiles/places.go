package sshfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// placesFile is the name of the file that lists the key files to which the cluster's block was written,
// one per line. It lets a later run of noded find files that have been dropped from sshd's
// configuration. The running sshd may still read them, so revoked keys must be removed there, too.
const placesFile = "authorized_keys_files"

// keyPlaces is the list of key files to which the cluster's block was written, as stored in placesFile.
// Its methods may be called concurrently.
type keyPlaces struct {
	file string
	log  *zap.Logger

	mu      sync.Mutex // never held during I/O
	paths   []string
	unsaved bool
}

func (f *Files) openPlaces() *keyPlaces {
	p := &keyPlaces{file: filepath.Join(f.cfg.Paths.NodeDir(), placesFile), log: f.cfg.Log}
	text, err := os.ReadFile(p.file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.log.Warn("old keys may be left in files that an earlier run has written",
			zap.Error(fmt.Errorf("read the list of files with keys of the cluster: %w", err)))
	}

	for l := range strings.Lines(string(text)) {
		l = strings.TrimSuffix(l, "\n")
		if filepath.IsAbs(l) {
			p.paths = append(p.paths, l)
		}
	}
	return p
}

func (p *keyPlaces) list() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.paths)
}

// replace sets the list to paths and saves it. A failure to save is only logged, so that the keys are
// still written, and the next call tries again. Calls must not overlap.
func (p *keyPlaces) replace(paths []string) {
	p.mu.Lock()
	same := slices.Equal(p.paths, paths)
	p.paths = slices.Clone(paths)
	p.mu.Unlock()

	if same && !p.unsaved {
		return
	}

	var text []byte
	for _, path := range paths {
		text = append(text, path+"\n"...)
	}
	err := atomicfile.Write(p.file, text, atomicfile.Durable(0o600))
	if err != nil && !p.unsaved {
		p.log.Warn("the list of files with keys of the cluster cannot be saved", zap.Error(err))
	}
	p.unsaved = err != nil
}

// listEarlier returns the key files, other than the current targets in set, that contain the cluster's
// block or contained it in this or an earlier run of noded.
func (f *Files) listEarlier(set *sshd.Settings) []string {
	paths := f.places().list()
	search := set.ListPossibleFiles()
	if len(paths) == 0 {
		// The saved list may have been lost, so search sshd's default files, too.
		search = append(search, f.listDefaultFiles(set.Account)...)
	}
	for _, path := range search {
		if !slices.Contains(paths, path) && !sshd.HasPath(set.Targets, path) && f.hasBlock(path) {
			paths = append(paths, path)
		}
	}
	return slices.DeleteFunc(paths, func(path string) bool { return sshd.HasPath(set.Targets, path) })
}

// listDefaultFiles returns the key files that sshd reads by default for account a, leaving out any that
// another node writes.
func (f *Files) listDefaultFiles(a sshkeys.Account) []string {
	paths := []string{filepath.Join(a.Home, ".ssh/authorized_keys"), filepath.Join(a.Home, ".ssh/authorized_keys2")}
	return slices.DeleteFunc(paths, func(path string) bool {
		// Ignore a failure to list the key file's directory. The key file is then normally unreadable,
		// too.
		nodes, _ := listOtherWriters(path, f.cfg.Cluster, f.cfg.Node)
		return len(nodes) > 0
	})
}

// listHolders returns the key files that may contain the cluster's block: first the current targets,
// then the files that were used earlier.
func (f *Files) listHolders(set *sshd.Settings) []string {
	return append(listPaths(set.Targets), f.listEarlier(set)...)
}

// listFiles returns the key files that the running sshd may read when a candidate logs in: the files in
// its current configuration, and the files that were used earlier.
func (f *Files) listFiles(set *sshd.Settings) []string {
	return appendMissing(set.Reads(), f.listEarlier(set)...)
}

// hasBlock reports whether the file at path contains lines of the cluster. It also returns true for an
// unreadable file, which may contain some.
func (f *Files) hasBlock(path string) bool {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return false
	}
	empty := sshkeys.KeptBlock(f.cfg.Cluster, nil)
	empty.Listed = f.history().HasKey
	return sshkeys.File{Path: path}.Holds(empty)
}

func isRegular(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular()
}

func listPaths(files []sshkeys.File) (paths []string) {
	for _, file := range files {
		paths = append(paths, file.Path)
	}
	return paths
}

func appendMissing(list []string, paths ...string) []string {
	for _, path := range paths {
		if !slices.Contains(list, path) {
			list = append(list, path)
		}
	}
	return list
}
