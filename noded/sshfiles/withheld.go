package sshfiles

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/internal/selinux"
	"rolekey/sshkeys"
)

// A denied key has no line, so the key file cannot show a later run whether the newest map allowed
// it. A note beside the file has the limits that its line would have. The note follows each map like
// the key file, on the same disk, or is deleted: a full disk permits that. It has no keys, only
// fingerprints, and allows nothing that the stored map does not.

const withheldFormat = 1

// withheldNote is the content of the note.
type withheldNote struct {
	Format int         `json:"format"`
	Keys   limitsByKey `json:"keys"`
}

func (f *Files) locateWithheld(keyFile string) string {
	return f.presenceKeeper.describeOwn(keyFile).path() + "-denied"
}

// loadWithheld reads the note of an earlier run, once. Without it the keys wait for the cluster.
func (f *Files) loadWithheld(holders []string) {
	if f.keys.withheld != nil {
		return
	}
	f.keys.withheld = limitsByKey{}
	for _, path := range holders {
		var note withheldNote
		text, err := atomicfile.ReadPlain(f.locateWithheld(path), sshkeys.MaxFile)
		if err == nil && json.Unmarshal(text, &note) == nil && note.Format == withheldFormat && note.Keys != nil {
			f.keys.withheld = note.Keys
			return
		}
	}
}

// recordWithheld notes the keys that the map allows and the filter has taken out. If the block was
// not written, keys that the filter has released stay in the note.
func (f *Files) recordWithheld(holders []string, allowed, admitted []sshkeys.Person, written bool) error {
	next, lines := listLimits(allowed), listLimits(admitted)
	for print := range lines {
		if _, was := f.keys.withheld[print]; written || !was {
			delete(next, print)
		}
	}
	f.keys.withheld = next
	if len(next) == 0 || len(holders) == 0 {
		return f.deleteWithheld(holders)
	}
	if err := writeWithheld(f.locateWithheld(holders[0]), next); err != nil {
		f.cfg.Log.Debug("after a restart, only the cluster can restore denied keys", zap.Error(err))
		return f.deleteWithheld(holders)
	}
	return f.deleteWithheld(slices.DeleteFunc(slices.Clone(holders), func(path string) bool {
		return isSameFile(f.locateWithheld(path), f.locateWithheld(holders[0]))
	}))
}

func writeWithheld(path string, keys limitsByKey) error {
	text, err := json.Marshal(withheldNote{withheldFormat, keys})
	if old, _ := atomicfile.ReadPlain(path, sshkeys.MaxFile); err != nil || bytes.Equal(old, text) {
		return err
	}
	defer selinux.LabelNew(path)
	return atomicfile.Write(path, text, atomicfile.Durable(0o600))
}

// deleteWithheld deletes the notes beside the key files.
func (f *Files) deleteWithheld(holders []string) error {
	var errs []error
	for _, path := range holders {
		if note := f.locateWithheld(path); isRegular(note) {
			if err := atomicfile.Remove(note); err != nil {
				errs = append(errs, fmt.Errorf("the note of denied keys is out of date: %w", err))
			}
		}
	}
	return errors.Join(errs...)
}
