package keyhistory

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
)

const (
	fileName   = "key_history.json" // in the node folder
	fileFormat = 1
	maxFile    = 2 << 20
	// storedMaps is how many of the stored maps Open reads.
	storedMaps = 2 * candmap.MaxRecent
)

// document is the content of the file.
type document struct {
	Format  int          `json:"format"`
	Cluster cluster.UUID `json:"cluster"`
	Keys    []record     `json:"keys"`
}

// Open reads the history, and adds the keys of the stored maps: the file may be missing or out of
// date after an upgrade, a crash or a full disk. The history is usable even after an error.
func Open(at paths.Layout, id cluster.UUID, node cluster.NodeID) (*History, error) {
	h := &History{cluster: id, node: node, file: filepath.Join(at.NodeDir(), fileName), records: map[cluster.Digest]record{}}
	err := h.readFile()
	for _, m := range candmap.ReadStoredMaps(at.MapDir(), storedMaps) {
		h.RecordMap(m)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return h, fmt.Errorf("read the history of keys in %s: %w", h.file, err)
	}
	return h, nil
}

func (h *History) readFile() error {
	text, err := atomicfile.ReadPlain(h.file, maxFile)
	if err != nil {
		return err
	}
	var d document
	if err := json.Unmarshal(text, &d); err != nil {
		return err
	}
	if d.Format != fileFormat || d.Cluster != h.cluster {
		return fmt.Errorf("it has format %d and cluster %s, want %d and %s", d.Format, d.Cluster, fileFormat, h.cluster)
	}
	for _, r := range d.Keys {
		if limits[r.Origin] > 0 {
			h.records[r.Key] = r
		}
	}
	return nil
}

// Save writes the history if keys were added, so a revocation needs no write. After an error the
// next call tries again. Calls must not overlap.
func (h *History) Save() error {
	d, due := h.takeUnsaved()
	if !due {
		return nil
	}
	text, err := json.Marshal(d)
	if err == nil {
		err = atomicfile.Write(h.file, append(text, '\n'), atomicfile.Durable(0o600))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unsaved = h.unsaved || err != nil
	return err
}

func (h *History) takeUnsaved() (d document, due bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	due = h.unsaved
	h.unsaved = false
	if due {
		d = document{Format: fileFormat, Cluster: h.cluster, Keys: limitPublicKeys(h.sortRecords())}
	}
	return d, due
}
