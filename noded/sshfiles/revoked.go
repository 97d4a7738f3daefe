package sshfiles

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// newRevocationCheck returns a function that reports whether the cluster has listed a key, and
// admits no person with it here. The cluster's own lines decide that, because they follow removals,
// expiries, scopes and denials, and need neither a map nor a master. own_keys in the package's scripts
// has the same rule.
func (f *Files) newRevocationCheck(set *sshd.Settings) func(cluster.SSHKey) bool {
	note, _ := atomicfile.ReadPlain(f.locateRevokedNote(), sshkeys.MaxFile) // most machines have none
	listAdmitted := sync.OnceValue(func() []sshkeys.PersonLine { return f.listPresentPeople(set, false) })
	return func(k cluster.SSHKey) bool {
		hasKey := func(l sshkeys.PersonLine) bool { return l.Key.Equal(k) }
		wasListed := f.history().HasKey(k) || (len(note) > 0 && bytes.Contains(note, formatRevokedNote(k)))
		return wasListed && !slices.ContainsFunc(listAdmitted(), hasKey)
	}
}

// findRevokedLines describes the lines of others that open the account for a revoked key, and
// returns their keys.
func (f *Files) findRevokedLines(set *sshd.Settings) (lines []string, keys []cluster.SSHKey) {
	isRevoked := f.newRevocationCheck(set)
	for _, path := range set.Reads() {
		text, _ := readKeys(path) // an unreadable file has no emergency key either
		for _, k := range f.listForeignKeys(path, f.owner(), text) {
			isOpen := !k.Refuses && !k.HasExpired(f.cfg.Now())
			if isOpen && isRevoked(k.Key) && f.isAccepted(k.Key) {
				lines = append(lines, k.Key.Fingerprint()+" in "+path)
				keys = append(keys, k.Key)
			}
		}
	}
	return lines, keys
}

// noteRevokedKeys replaces the note that outlasts the history when the machine leaves. Without it, a
// purge would take these keys for root's own, and delete the kept lines. A full disk must not keep
// the machine from leaving, so a failure is only logged.
func (f *Files) noteRevokedKeys(keys []cluster.SSHKey) {
	var err error
	if len(keys) == 0 {
		err = atomicfile.Remove(f.locateRevokedNote())
	} else {
		err = atomicfile.Write(f.locateRevokedNote(), formatRevokedNote(keys...), atomicfile.Durable(0o600))
	}
	if err != nil {
		f.cfg.Log.Warn("the note of revoked SSH keys is out of date", zap.Error(err))
	}
}

func (f *Files) locateRevokedNote() string {
	return filepath.Join(f.cfg.Paths.StateDir(), "revoked_ssh_keys")
}

func formatRevokedNote(keys ...cluster.SSHKey) (text []byte) {
	for _, k := range keys {
		text = fmt.Appendln(text, cluster.DigestOf(k.Blob))
	}
	return text
}
