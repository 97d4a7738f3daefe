package candmap

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/task"
)

// FileStore stores the data of a Keeper in a directory:
//
//	current.json                     the map in force
//	last                             the timestamp of the newest verified map or beacon
//	confirmed                        when the map was last confirmed, if that differs from "last"
//	chain/EPOCH.VERSION-HASH-KIND.json
//	roster/HASH.json, roster/index   the roster's documents, and the hash of its index
//	evidence/HASH-HASH.json          pairs of contradicting documents
//
// The current map, the timestamps, the evidence, and maps that changed the signing authority are synced
// to disk. On a candidate, so is the roster. Other rosters and maps are not synced: their hashes reveal
// damage, and other nodes send them again if a power failure destroyed them.
type FileStore struct {
	dir string

	mu sync.Mutex

	// docs has the hashes of the roster documents that this process has written or found intact on
	// disk. The value is true if the file has also been synced.
	docs map[cluster.Digest]bool
}

const (
	kindAuthority = "authority"
	kindRecent    = "recent"
)

// NewFileStore opens the store in dir, creates missing directories, and removes the temporary files
// that interrupted writes left behind.
func NewFileStore(dir string) (*FileStore, error) {
	for _, d := range []string{dir, filepath.Join(dir, "chain"), filepath.Join(dir, "roster"), filepath.Join(dir, "evidence")} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, fmt.Errorf("open map store: %w", err)
		}
		if err := atomicfile.RemoveTemp(d); err != nil {
			return nil, fmt.Errorf("open map store: %w", err)
		}
	}
	return &FileStore{dir: dir, docs: map[cluster.Digest]bool{}}, nil
}

// OpenFileStore returns the store in the existing directory dir. Unlike NewFileStore it changes nothing
// on disk, so it can be called while a daemon is using the directory.
func OpenFileStore(dir string) *FileStore {
	return &FileStore{dir: dir, docs: map[cluster.Digest]bool{}}
}

// readDir lists a subdirectory of the store. It treats a missing directory as empty.
func (s *FileStore) readDir(name string) ([]os.DirEntry, error) {
	entries, err := os.ReadDir(s.joinPath(name))
	if os.IsNotExist(err) {
		return nil, nil
	}
	return entries, err
}

func (s *FileStore) joinPath(parts ...string) string {
	return filepath.Join(append([]string{s.dir}, parts...)...)
}

// writeFile atomically writes a file of the store. If the file's directory was deleted, it creates the
// directory again.
func (s *FileStore) writeFile(path string, data []byte, opts atomicfile.Options) error {
	err := atomicfile.Write(path, data, opts)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if err := errors.Join(atomicfile.MakeDir(s.dir), atomicfile.MakeDir(filepath.Dir(path))); err != nil {
		return err
	}
	return atomicfile.Write(path, data, opts)
}

// Load implements Store.
func (s *FileStore) Load() (saved Saved, err error) {
	if saved.Current, err = readMax(s.joinPath("current.json"), MaxEnvelope); err != nil {
		return Saved{}, fmt.Errorf("load map: %w", err)
	}
	if saved.Links, err = s.readLinks(); err != nil {
		return Saved{}, err
	}

	// Ignore errors in the files "last" and "roster/index", because other nodes supply their content
	// again.
	if b, err := readMax(s.joinPath("last"), 64); err == nil {
		saved.Last, _ = time.Parse(timeLayout, strings.TrimSpace(string(b)))
	}
	saved.Confirmed = s.loadConfirmed(saved.Last)
	if b, err := readMax(s.joinPath("roster", "index"), 128); err == nil {
		saved.Roster, _ = cluster.ParseDigest(strings.TrimSpace(string(b)))
	}

	names, err := s.readDir("evidence")
	if err != nil {
		return Saved{}, fmt.Errorf("count evidence: %w", err)
	}
	saved.Forks = len(names)
	return saved, nil
}

func (s *FileStore) readLinks() ([]Link, error) {
	entries, err := s.readDir("chain")
	if err != nil {
		return nil, fmt.Errorf("list chain: %w", err)
	}
	var links []Link
	for _, e := range entries {
		if l, ok := parseLinkName(e.Name()); ok {
			links = append(links, l)
		}
	}
	return links, nil
}

func linkName(l Link) string {
	kind := kindRecent
	if l.Authority {
		kind = kindAuthority
	}
	return l.At.String() + "-" + l.Hash.String() + "-" + kind + ".json"
}

func parseLinkName(name string) (Link, bool) {
	parts := strings.Split(strings.TrimSuffix(name, ".json"), "-")
	if len(parts) != 3 {
		return Link{}, false
	}
	at, err1 := cluster.ParseVersion(parts[0])
	hash, err2 := cluster.ParseDigest(parts[1])
	l := Link{At: at, Hash: hash, Authority: parts[2] == kindAuthority}
	return l, err1 == nil && err2 == nil && linkName(l) == name
}

// SaveCurrent implements Store.
func (s *FileStore) SaveCurrent(env Envelope) error {
	return s.writeFile(s.joinPath("current.json"), env.Encode(), atomicfile.Durable(0o600))
}

// SaveLink implements Store.
func (s *FileStore) SaveLink(l Link, env Envelope) error {
	opts := atomicfile.Derived(0o600)
	if l.Authority {
		opts = atomicfile.Durable(0o600)
	}
	return s.writeFile(s.joinPath("chain", linkName(l)), env.Encode(), opts)
}

// Link implements Store.
func (s *FileStore) Link(l Link) (Envelope, error) {
	b, err := readMax(s.joinPath("chain", linkName(l)), MaxEnvelope)
	if err != nil {
		return Envelope{}, fmt.Errorf("read map %s: %w", l.At, err)
	}
	return ParseEnvelope(b)
}

// DropLink implements Store.
func (s *FileStore) DropLink(l Link) error {
	return removeFile(s.joinPath("chain", linkName(l)))
}

// SaveLast implements Store. It writes the time last to the file "last". If confirmed differs from
// last, it also writes both times to the file "confirmed"; otherwise it removes that file.
//
// Releases up to 0.4.0 update only the file "last". The second copy of that time lets loadConfirmed
// detect that "confirmed" is then outdated.
func (s *FileStore) SaveLast(last, confirmed time.Time) error {
	write := func(name, text string) error {
		return s.writeFile(s.joinPath(name), []byte(text+"\n"), atomicfile.Durable(0o600))
	}
	lastText := last.UTC().Format(timeLayout)
	if confirmed.Equal(last) {
		if err := write("last", lastText); err != nil {
			return err
		}
		return os.RemoveAll(s.joinPath("confirmed"))
	}

	if err := write("confirmed", confirmed.UTC().Format(timeLayout)+" "+lastText); err != nil {
		return err
	}
	return write("last", lastText)
}

// loadConfirmed returns the confirmation time that SaveLast stored together with the time last, or zero
// if it stored none.
func (s *FileStore) loadConfirmed(last time.Time) time.Time {
	// A read error needs no check, because it makes the parsing below fail.
	b, _ := readMax(s.joinPath("confirmed"), 128)
	first, second, _ := strings.Cut(strings.TrimSpace(string(b)), " ")
	confirmed, err1 := time.Parse(timeLayout, first)
	lastThen, err2 := time.Parse(timeLayout, second)
	if err1 != nil || err2 != nil || last.After(lastThen) {
		return time.Time{}
	}
	return confirmed
}

// SaveRoster implements Store. It writes the documents first, then the file that points to their index,
// and removes old documents last. So the directory holds a complete roster at any moment.
func (s *FileStore) SaveRoster(index cluster.Digest, docs map[cluster.Digest][]byte) error {
	return s.writeRoster(index, docs, false)
}

// SyncRoster implements Store.
func (s *FileStore) SyncRoster(index cluster.Digest, docs map[cluster.Digest][]byte) error {
	return s.writeRoster(index, docs, true)
}

// writeRoster saves a roster as described for SaveRoster. If sync is true, it also syncs the files, so
// that a complete roster survives a power failure.
func (s *FileStore) writeRoster(index cluster.Digest, docs map[cluster.Digest][]byte, sync bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if atomicfile.Missing(s.joinPath("roster", "index")) {
		// The index file is missing, so the roster documents may have been deleted, too. Clear the
		// cache of documents that are known to be on disk.
		clear(s.docs)
	}
	for d, b := range docs {
		if err := s.saveDoc(d, b); err != nil {
			return err
		}
	}
	opts := atomicfile.Derived(0o600)
	opts.Sync = sync
	if sync {
		if err := s.syncDocs(docs); err != nil {
			return err
		}
	}
	if err := s.writeFile(s.joinPath("roster", "index"), []byte(index.String()+"\n"), opts); err != nil {
		return err
	}
	return s.pruneDocs(docs)
}

// syncDocs syncs the files of those docs that have not been synced yet. That includes files that this
// node wrote without syncing before it became a candidate.
func (s *FileStore) syncDocs(docs map[cluster.Digest][]byte) error {
	// Sync several files concurrently, so that the file system commits them together.
	const atOnce = 16
	unsynced := slices.DeleteFunc(slices.Collect(maps.Keys(docs)), func(d cluster.Digest) bool { return s.docs[d] })
	errs := task.Map(unsynced, atOnce, func(d cluster.Digest) error { return atomicfile.SyncFile(s.docPath(d)) })
	for i, d := range unsynced {
		s.docs[d] = true
		if errs[i] != nil {
			delete(s.docs, d)
		}
	}
	return cmp.Or(errs...)
}

// saveDoc writes the roster document b, whose hash is d, unless it is already on disk. In a large
// roster, an update leaves nearly all documents unchanged.
func (s *FileStore) saveDoc(d cluster.Digest, b []byte) error {
	if _, isWritten := s.docs[d]; isWritten {
		return nil
	}
	if have, err := s.Doc(d); err != nil || have == nil {
		if err := s.writeFile(s.docPath(d), b, atomicfile.Derived(0o600)); err != nil {
			return err
		}
	}
	s.docs[d] = false
	return nil
}

func (s *FileStore) pruneDocs(keep map[cluster.Digest][]byte) error {
	entries, err := os.ReadDir(s.joinPath("roster"))
	if err != nil {
		return fmt.Errorf("list roster: %w", err)
	}

	var errs []error
	for _, e := range entries {
		d, err := cluster.ParseDigest(strings.TrimSuffix(e.Name(), ".json"))
		if err == nil && keep[d] == nil {
			delete(s.docs, d)
			errs = append(errs, removeFile(s.docPath(d)))
		}
	}
	return errors.Join(errs...)
}

func (s *FileStore) docPath(d cluster.Digest) string { return s.joinPath("roster", d.String()+".json") }

// Doc implements Store. It treats a damaged document as missing.
func (s *FileStore) Doc(d cluster.Digest) ([]byte, error) {
	b, err := readMax(s.docPath(d), MaxBucket)
	if err != nil {
		return nil, fmt.Errorf("read roster document: %w", err)
	}
	if cluster.DigestOf(b) != d {
		return nil, nil
	}
	return b, nil
}

// SaveEvidence implements Store.
func (s *FileStore) SaveEvidence(held, other Envelope) (kept bool, err error) {
	entries, err := s.readDir("evidence")
	if err != nil {
		return false, fmt.Errorf("list evidence: %w", err)
	}

	name := held.Hash().String() + "-" + other.Hash().String() + ".json"
	known := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name })
	if known || len(entries) >= MaxForks {
		return false, nil
	}

	b, err := json.Marshal(struct {
		Held  Envelope `json:"held"`
		Other Envelope `json:"other"`
	}{held, other})
	if err != nil {
		return false, fmt.Errorf("encode evidence: %w", err)
	}
	return true, s.writeFile(s.joinPath("evidence", name), b, atomicfile.Durable(0o600))
}

func removeFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove file: %w", err)
	}
	return nil
}

// readMax reads a file that should have at most limit bytes. It returns nil if the file does not exist.
// If the file is longer, it returns the first limit+1 bytes, which the caller then rejects as damaged.
func readMax(path string, limit int64) ([]byte, error) {
	b, err := atomicfile.ReadFileStart(path, limit+1)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}
