package accessops

import (
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/input/recipients"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// warnOfRevokedKeys says whose keys a change gives to a person although they were revoked.
func warnOfRevokedKeys(r *engine.Run, p *roles.AdminPlan) {
	if p.Next == nil {
		return
	}
	added := roles.WithoutSSHKeys(p.Next.SSH, p.Old.SSH)
	hasNewRecipient := p.Next.Recipient != "" && p.Next.Recipient != p.Old.Recipient
	if len(added) == 0 && !hasNewRecipient {
		return
	}

	records := r.State().ListRevocations()
	revoked := ops.IndexRevokedKeys(&records, r.Now())
	warn := func(kind, fingerprint string, was wire.Revocation) {
		detail := fmt.Sprintf("the %s key %s was revoked from %s at %s", kind, fingerprint, describeHolder(was.Holder), was.Time.UTC().Format(time.RFC3339))
		f := finding.Finding{
			Code:     "revoked-key-returns",
			Subjects: []finding.Subject{{Kind: finding.KindPerson, Name: p.Next.Name, Detail: detail}},
			Text:     "whoever has a revoked key gets this access",
			Advisory: true,
		}
		if was.Holder.Kind == remaining.Person {
			f.People = []string{was.Holder.Name}
		}
		r.Report(f)
	}

	for _, k := range added {
		if was, ok := revoked[k.Fingerprint()]; ok {
			warn("SSH", k.Fingerprint(), was)
		}
	}

	if !hasNewRecipient {
		return
	}
	key, err := recipients.Parse(p.Next.Recipient)
	if err != nil {
		return // the plan has accepted it
	}

	if was, ok := findRevokedRecipient(&records, p.Next.Recipient); ok {
		warn("recipient", key.Fingerprint, was)
	} else if was, ok := revoked[key.Fingerprint]; ok { // an SSH key can be a recipient key
		warn("recipient", key.Fingerprint, was)
	}
}

// findRevokedRecipient returns the last revocation of a recipient key.
func findRevokedRecipient(r *state.Revocations, text string) (was wire.Revocation, ok bool) {
	digest := cluster.DigestOf([]byte(text))
	for _, k := range r.Recipients {
		if k.Key == digest {
			was, ok = wire.Revocation{Holder: k.Holder, Time: k.Time}, true
		}
	}
	return was, ok
}

// describeHolder names a person by the name alone, and other holders with their kind.
func describeHolder(h remaining.Holder) string {
	if h.Kind == remaining.Person {
		return h.Name
	}
	return string(h.Kind) + " " + h.Name
}
