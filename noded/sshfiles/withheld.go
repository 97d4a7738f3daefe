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

// A key that "noded deny" has blocked on this node has no line in the key file. After a restart, the
// key file therefore cannot show whether the newest map allowed the key. So a small file beside the key
// file lists the denied keys with the restrictions that their lines would have.
//
// The list is on the same disk as the key file and is updated with each map. If the update fails, the
// list is deleted, which works even on a full disk. The list identifies keys only by fingerprint. A
// listed key can log in only if the stored map also allows it.

const withheldFormat = 1

// withheldNote is the JSON content of the file that lists the keys which the map allows but this node
// denies.
type withheldNote struct {
	Format int         `json:"format"`
	Keys   limitsByKey `json:"keys"`
}

func (f *Files) locateWithheld(keyFile string) string {
	return f.presenceKeeper.describeOwn(keyFile).path() + "-denied"
}

// loadWithheld reads the list of denied keys that an earlier run saved beside one of the key files in
// holders. Only the first call has an effect. Without that list, a denied key cannot be restored until
// the cluster has confirmed the map.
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

// recordWithheld saves the list of keys that the map allows but that "noded deny" blocks on this node.
// The argument "allowed" has the people from the map, and "admitted" has what f.filter left of them.
//
// The parameter written is false if the key files could not be written. In that case a key that has
// just been unblocked stays in the list, since the key has no line yet.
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

// deleteWithheld deletes the saved list of denied keys beside each key file in holders.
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
