package sshfiles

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
	fileName   = "key_history.json" // name of the history file in the node directory
	fileFormat = 1
	maxFile    = 2 << 20
	// ownersBudget limits the space that the names of owners take in the file, in bytes.
	ownersBudget = 128 << 10
	// storedMaps is how many of the stored maps Open reads.
	storedMaps = 2 * candmap.MaxRecent
)

// document is the JSON structure of key_history.json.
type document struct {
	Format  int          `json:"format"`
	Cluster cluster.UUID `json:"cluster"`
	Keys    []record     `json:"keys"`
}

// OpenKeyHistory loads the key history from its file. It also adds the keys of the stored maps, because the file
// may be missing or outdated after an upgrade, a crash or a full disk. The returned History is usable
// even if there is an error.
func OpenKeyHistory(at paths.Layout, id cluster.UUID, node cluster.NodeID) (*KeyHistory, error) {
	h := &KeyHistory{cluster: id, node: node, file: filepath.Join(at.NodeDir(), fileName), records: map[cluster.Digest]record{}}
	err := h.readFile()
	for _, m := range candmap.ReadStoredMaps(at.MapDir(), storedMaps) {
		h.RecordMap(m)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return h, fmt.Errorf("read the history of keys in %s: %w", h.file, err)
	}
	return h, nil
}

func (h *KeyHistory) readFile() error {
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
		if historyLimits[r.Origin] > 0 {
			h.records[r.Key] = r
		}
	}
	return nil
}

// Save writes the history to its file if keys were added since the last save. A map that only revokes
// keys therefore causes no write. After an error, the next call tries again. Save must not be called
// concurrently with itself.
func (h *KeyHistory) Save() error {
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

func (h *KeyHistory) takeUnsaved() (d document, due bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	due = h.unsaved
	h.unsaved = false
	if due {
		d = document{Format: fileFormat, Cluster: h.cluster, Keys: limitOwners(limitPublicKeys(h.sortRecords()))}
	}
	return d, due
}

// limitOwners keeps the owners of the first records, until ownersBudget is used up. The slice is modified
// in place.
func limitOwners(list []record) []record {
	used := 0
	for i, r := range list {
		used += len(`"owner":"",`) + len(r.Owner)
		if used > ownersBudget {
			list[i].Owner = ""
		}
	}
	return list
}
