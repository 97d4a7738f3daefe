package masterip

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// maxRecord is the maximum size, in bytes, of the file that records which address noded has set.
const maxRecord = 4 << 10

// readRecord returns the address that noded has set according to the file at path, or nil if there is
// no file. If the file is damaged, noded treats every address as somebody else's. An address that noded
// did set then stays until the address expires.
func readRecord(path string) (*cluster.MasterAddress, error) {
	text, err := atomicfile.ReadFile(path, maxRecord)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read address held: %w", err)
	}

	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	var m cluster.MasterAddress
	if err := d.Decode(&m); err != nil {
		return nil, fmt.Errorf("read address held: %s: %w", path, err)
	}
	return &m, m.Check()
}

// writeRecord stores in the file at path that noded is setting the address m. It must be called before
// the address is set, so that every address of noded has a record. It does not sync the file, because
// the address does not survive a power failure either.
func writeRecord(path string, m cluster.MasterAddress) error {
	text, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode address held: %w", err)
	}
	return atomicfile.Write(path, append(text, '\n'), atomicfile.Derived(0o600))
}

func removeRecord(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove record of the address held: %w", err)
	}
	return nil
}
