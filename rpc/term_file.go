package rpc

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"rolekey/internal/atomicfile"
)

// TermFile is a TermStore on disk. The file has one line: the newest stamp that the node has accepted,
// formatted by Stamp.String.
type TermFile struct {
	path string
	mu   sync.Mutex // serializes calls of Raise
	held atomic.Pointer[Stamp]
}

// OpenTermFile loads the TermFile at path. A missing file yields the zero Stamp.
func OpenTermFile(path string) (*TermFile, error) {
	t := &TermFile{path: path}
	t.held.Store(&Stamp{})

	b, err := atomicfile.ReadSmall(t.path)
	if err != nil {
		return nil, fmt.Errorf("read term: %w", err)
	}
	if b == nil {
		return t, nil
	}

	line, ok := strings.CutSuffix(string(b), "\n")
	s, err := ParseStamp(line)
	if !ok || err != nil {
		return nil, fmt.Errorf("read term: %s does not hold a map version and a term", t.path)
	}
	t.held.Store(&s)
	return t, nil
}

// Highest implements TermStore.
func (t *TermFile) Highest() Stamp { return *t.held.Load() }

// Raise implements TermStore.
func (t *TermFile) Raise(s Stamp) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !s.Newer(t.Highest()) {
		return nil
	}

	// Recreate the directory if it was deleted. Every mutating call stores its stamp first, so even the
	// call that repairs the directory would fail otherwise.
	if err := atomicfile.MakeDir(filepath.Dir(t.path)); err != nil {
		return err
	}
	if err := atomicfile.Write(t.path, []byte(s.String()+"\n"), atomicfile.Durable(0o600)); err != nil {
		return err
	}
	t.held.Store(&s)
	return nil
}
