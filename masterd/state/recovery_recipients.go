package state

import (
	"slices"

	"rolekey/internal/input/recipients"
)

// maxRecipientFingerprint limits the fingerprint of a recipient key, in bytes.
const maxRecipientFingerprint = 256

// RecoveryRecipients records the keys to which a recovery key was encrypted.
type RecoveryRecipients struct {
	// Of identifies the recovery key that this record is about. A recovery may replace the cluster's
	// recovery key without updating the record.
	Of   string              `json:"of"`
	Keys []RecoveryRecipient `json:"keys"`
}

// RecoveryRecipient is a key that can decrypt the recovery key.
type RecoveryRecipient struct {
	Fingerprint string `json:"fingerprint"`
	Person      string `json:"person,omitempty"` // the last administrator who had this key
}

// ListRecoveryRecipients returns the keys that can decrypt the current recovery key, or nil if they are
// unknown.
func (s *State) ListRecoveryRecipients() []RecoveryRecipient {
	if s.RecoveryRecipients.Of != identifyRecovery(s.Recovery) {
		return nil
	}
	return s.RecoveryRecipients.Keys
}

// ListFingerprints returns the fingerprints of the person's SSH keys and recipient key.
func (a *Admin) ListFingerprints() (list []string) {
	for _, k := range a.SSH {
		list = append(list, k.Fingerprint())
	}
	if a.Recipient != "" {
		list = append(list, recipients.ListFingerprints(a.Recipient)...)
	}
	return list
}

func (d *draft) setRecoveryRecipients(fingerprints []string) error {
	d.RecoveryRecipients = (RecoveryRecipients{})
	if len(fingerprints) == 0 {
		return nil
	}

	isBad := func(text string) bool { return text == "" || len(text) > maxRecipientFingerprint }
	if len(fingerprints) > recipients.MaxKeys || slices.ContainsFunc(fingerprints, isBad) {
		return badFormat("a recovery key has at most %d recipients, with fingerprints of 1 to %d bytes", recipients.MaxKeys, maxRecipientFingerprint)
	}

	d.RecoveryRecipients.Of = identifyRecovery(d.Recovery)
	for _, text := range fingerprints {
		d.RecoveryRecipients.Keys = append(d.RecoveryRecipients.Keys, RecoveryRecipient{Fingerprint: text})
	}
	for _, a := range d.Admins {
		d.recordRecipientOwner(&a)
	}
	return nil
}

// recordRecipientOwner finds the given person's keys in d.RecoveryRecipients, and stores the person's
// name with each of them. It does nothing if the person a is nil. The name stays even after the
// person has been removed and the state has dropped its record of the removal.
func (d *draft) recordRecipientOwner(a *Admin) {
	if a == nil || len(d.RecoveryRecipients.Keys) == 0 {
		return
	}
	keys := slices.Clone(d.RecoveryRecipients.Keys)
	own := a.ListFingerprints()
	for i, k := range keys {
		if slices.Contains(own, k.Fingerprint) {
			keys[i].Person = a.Name
		}
	}
	d.RecoveryRecipients.Keys = keys
}
