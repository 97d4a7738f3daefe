package sshfiles

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// ListEmergencyKeys returns the fingerprints of the emergency keys: unrestricted keys that Rolekey did
// not write and that sshd's configuration accepts. Revoked keys are left out, and administrators' keys
// come last.
//
// isCertain is false in two cases:
//   - No key was found, but a file was unreadable.
//   - The running sshd may still depend on a key file from an earlier configuration, and that file has
//     no emergency key.
func (f *Files) ListEmergencyKeys(ctx context.Context, set *sshd.Settings) (fingerprints []string, isCertain bool) {
	fingerprints = []string{}
	isCertain = true
	isRevoked := f.newRevocationCheck(set)
	var personal []string
	for _, path := range set.Reads() {
		found, err := f.readEmergencyKeys(set, path, isRevoked)
		isCertain = isCertain && err == nil
		for _, k := range found {
			if f.IsPersonKey(k) {
				personal = append(personal, k.Fingerprint())
			} else {
				fingerprints = append(fingerprints, k.Fingerprint())
			}
		}
	}
	fingerprints = append(fingerprints, personal...)
	if len(fingerprints) == 0 {
		return fingerprints, isCertain
	}

	earlier := slices.DeleteFunc(f.listEarlier(set), func(path string) bool {
		found, _ := f.readEmergencyKeys(set, path, isRevoked) // an unreadable file is treated as having no keys
		return len(found) > 0 || !f.hasBlock(path)
	})
	return fingerprints, len(f.cfg.SSHD.SelectSuperseded(ctx, set, earlier)) == len(earlier)
}

func (f *Files) readEmergencyKeys(set *sshd.Settings, path string, isRevoked func(cluster.SSHKey) bool) ([]cluster.SSHKey, error) {
	text, err := readKeys(path)
	if err != nil || set.File(path).Fit() != nil || len(sshd.ListUnreadable(set.File(path))) > 0 {
		return nil, err
	}
	return slices.DeleteFunc(f.selectUnrestricted(path, text), func(k cluster.SSHKey) bool { return isRevoked(k) || !f.isAccepted(k) }), nil
}

// ListUnrestrictedKeys returns the keys in the files set.Targets that sshd accepts from any address,
// and that stay valid for at least another minute. People's keys come first, followed by emergency
// keys.
func (f *Files) ListUnrestrictedKeys(set *sshd.Settings) []cluster.SSHKey {
	var ofPeople, others []cluster.SSHKey
	for _, file := range set.Targets {
		text, _ := readKeys(file.Path) // RootKeys reports the error
		own := f.owner().ListOwnKeys(text)
		for _, p := range f.owner().ListPersonLines(text, f.cfg.SSHD.Zone()) {
			isOpen := func(k sshkeys.OwnKey) bool {
				return k.Key.Equal(p.Key) && len(k.From) == 0 && f.cfg.SSHD.KnowsOptions(k.Options)
			}
			if lasts := p.Until.IsZero() || p.Until.Sub(f.cfg.Now()) > time.Minute; lasts && slices.ContainsFunc(own, isOpen) {
				ofPeople = append(ofPeople, p.Key)
			}
		}

		others = append(others, f.selectUnrestricted(file.Path, text)...)
	}

	asked := f.cfg.SSHD.Questions()
	return slices.DeleteFunc(append(ofPeople, others...), func(k cluster.SSHKey) bool { return !isAcceptedByAll(asked, k) })
}

// hasEmergencyKey reports whether the account certainly has an emergency key, which works without Rolekey.
func (f *Files) hasEmergencyKey(ctx context.Context, set *sshd.Settings) bool {
	keys, isCertain := f.ListEmergencyKeys(ctx, set)
	return isCertain && len(keys) > 0
}

// isAccepted reports whether sshd accepts a key, whichever of its Match lines apply.
func (f *Files) isAccepted(k cluster.SSHKey) bool {
	return isAcceptedByAll(f.cfg.SSHD.Questions(), k)
}

func isAcceptedByAll(asked []sshd.Question, k cluster.SSHKey) bool {
	return !slices.ContainsFunc(asked, func(q sshd.Question) bool { return !q.Answer.AcceptsKey(k) })
}
