package host

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"rolekey/internal/atomicfile"
	"rolekey/tools/ganeti"
)

const (
	recordFile  = "record.json"
	archiveFile = "retired_earlier"
)

// retiredFiles maps each authorized keys file to the state file in which the lines removed from it are
// saved.
var retiredFiles = map[string]string{authorizedFile: retiredFile, authorizedFile + "2": retiredFile + "2"}

func (l *Local) readRecord() (r ganeti.Record, err error) {
	path := l.inState(recordFile)
	text, err := readOptional(path)
	if err != nil || atomicfile.Missing(path) {
		return r, err
	}
	err = json.Unmarshal(text, &r)
	if err != nil || r.Format != ganeti.RecordFormat || !slices.Contains([]ganeti.KeyManager{"", ganeti.ManagedByGaneti, ganeti.ManagedBySite}, r.KeysBy) {
		return ganeti.Record{}, fmt.Errorf("%s is damaged, or of a later release; replace it by the same file of another node", path)
	}
	return r, nil
}

// StoreRecord implements ganeti.Machine.
func (l *Local) StoreRecord(ctx context.Context, r ganeti.Record) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return l.changeFiles(ctx, func() error { return writeOwnFile(l.inState(recordFile), endLine(text), 0o600, nil) })
}

// ClearRecord implements ganeti.Machine. It first archives the saved authorized_keys lines, and then
// deletes the file with the ganeti.Record.
//
// In the opposite order, an interruption would leave saved lines but no Record. The machine would then
// seem to have been adopted by Rolekey 0.3.0, which stored no Record.
func (l *Local) ClearRecord(ctx context.Context) error {
	return l.changeFiles(ctx, func() error {
		for _, name := range retiredFiles {
			text, err := readOptional(l.inState(name))
			if err == nil {
				err = l.saveLines(archiveFile, text)
			}
			if err == nil {
				err = atomicfile.Remove(l.inState(name))
			}
			if err != nil {
				return err
			}
		}

		return atomicfile.Remove(l.inState(recordFile))
	})
}

// RestoreRetired implements ganeti.Machine.
func (l *Local) RestoreRetired(ctx context.Context) error {
	return l.changeFiles(ctx, func() error {
		for name, saved := range retiredFiles {
			lines, err := readOptional(l.inState(saved))
			if err == nil && len(lines) > 0 {
				err = l.editAuthorized(ctx, name, func(text []byte) ([]byte, error) { return appendMissingLines(text, lines), nil })
			}
			if err != nil {
				return err
			}
		}
		return l.writeOffer(ctx)
	})
}

// saveLines appends lines to the named file in the adoption's state directory, skipping duplicates.
func (l *Local) saveLines(name string, lines []byte) error {
	text, err := readOptional(l.inState(name))
	if err != nil || len(lines) == 0 {
		return err
	}
	return writeOwnFile(l.inState(name), appendMissingLines(text, lines), 0o600, nil)
}

// appendMissingLines appends the given lines to text, skipping lines that are already present.
func appendMissingLines(text, lines []byte) []byte {
	have := map[string]bool{}
	for line := range bytes.Lines(endLine(text)) {
		have[string(line)] = true
	}
	for line := range bytes.Lines(endLine(lines)) {
		if !have[string(line)] {
			text = slices.Concat(endLine(text), line)
			have[string(line)] = true
		}
	}
	return text
}
