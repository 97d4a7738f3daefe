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

// FileStore stores the data of a Keeper in a folder:
//
//	current.json                     the map in force
//	last                             the newest verified time
//	confirmed                        when the map was last confirmed, if that is another time
//	chain/EPOCH.VERSION-HASH-KIND.json
//	roster/HASH.json, roster/index   documents, and the hash of the index
//	evidence/HASH-HASH.json          pairs of contradicting documents
//
// The current map, the newest time, the evidence, and maps that changed the authority are
// synced to disk, and so is the roster of a candidate. Other rosters and maps are not: their hashes
// prove them, and other nodes send them again if a power failure destroyed them.
type FileStore struct {
	dir string

	mu   sync.Mutex
	docs map[cluster.Digest]bool // documents that this process has written or verified; true: and synced
}

const (
	kindAuthority = "authority"
	kindRecent    = "recent"
)

// NewFileStore opens or creates the folder, and removes what interrupted writes left.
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

// OpenFileStore returns the store in an existing folder without changing it. A daemon may be using the folder.
func OpenFileStore(dir string) *FileStore {
	return &FileStore{dir: dir, docs: map[cluster.Digest]bool{}}
}

// readDir treats a missing folder as empty.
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

// writeFile writes a file of the store. If its folder was deleted, it creates the folder again.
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
	// Errors in these two files are ignored, because other nodes supply their content again.
	if b, err := readMax(s.joinPath("last"), 64); err == nil {
		saved.Last, _ = time.Parse(timeLayout, strings.TrimSpace(string(b)))
	}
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

// SaveLast implements Store.
func (s *FileStore) SaveLast(t time.Time) error {
	return s.writeFile(s.joinPath("last"), []byte(t.UTC().Format(timeLayout)+"\n"), atomicfile.Durable(0o600))
}

// saveTimes implements timeStore. The file confirmed exists only while the two times differ. It
// repeats the newest time, so that loadConfirmed notices if an older release has run since.
func (s *FileStore) saveTimes(t savedTimes) error {
	if t.confirmed.Equal(t.last) {
		if err := s.SaveLast(t.last); err != nil {
			return err
		}
		return os.RemoveAll(s.joinPath("confirmed"))
	}
	text := t.confirmed.UTC().Format(timeLayout) + " " + t.last.UTC().Format(timeLayout) + "\n"
	if err := s.writeFile(s.joinPath("confirmed"), []byte(text), atomicfile.Durable(0o600)); err != nil {
		return err
	}
	return s.SaveLast(t.last)
}

// loadConfirmed implements timeStore.
func (s *FileStore) loadConfirmed(last time.Time) (time.Time, bool) {
	b, _ := readMax(s.joinPath("confirmed"), 128) // after an error nothing parses
	first, second, _ := strings.Cut(strings.TrimSpace(string(b)), " ")
	confirmed, err1 := time.Parse(timeLayout, first)
	lastThen, err2 := time.Parse(timeLayout, second)
	return confirmed, err1 == nil && err2 == nil && !last.After(lastThen)
}

// SaveRoster implements Store. It writes the documents before the index that names them,
// and removes old ones last, so one roster is complete at any moment.
func (s *FileStore) SaveRoster(index cluster.Digest, docs map[cluster.Digest][]byte) error {
	return s.writeRoster(index, docs, false)
}

// writeRoster implements rosterSyncer. With sync, that also holds after a power failure.
func (s *FileStore) writeRoster(index cluster.Digest, docs map[cluster.Digest][]byte, sync bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if atomicfile.Missing(s.joinPath("roster", "index")) { // the documents may be lost, too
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

// syncDocs syncs the content of documents, including those that this node wrote before it was a candidate.
func (s *FileStore) syncDocs(docs map[cluster.Digest][]byte) error {
	const atOnce = 16 // the file system then commits them together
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

// saveDoc writes a document unless it is on disk already, as nearly all documents of a
// large roster are.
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

// readMax reads a file of at most limit bytes; nil if it does not exist. It returns
// limit+1 bytes of a longer file, which then fails as damaged.
func readMax(path string, limit int64) ([]byte, error) { return atomicfile.ReadUpTo(path, limit+1) }
