package jobs

import (
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// warnOfRevokedKeys warns if plan p gives a person an SSH key or recipient key that was revoked
// earlier. The warning identifies the key's previous holder.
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
		return // not expected: the plan has already validated the key
	}

	if was, ok := findRevokedRecipient(&records, p.Next.Recipient); ok {
		warn("recipient", key.Fingerprint, was)
	} else if was, ok := revoked[key.Fingerprint]; ok { // a revoked SSH key may be reused as a recipient key
		warn("recipient", key.Fingerprint, was)
	}
}

// warnOfKeptRecipients warns if the change of people that turns the state before into the state after
// revokes a key that stays a recipient key. The warning ends with the further remedies.
func warnOfKeptRecipients(r *engine.Run, before, after *state.State, further ...finding.Remedy) {
	for _, f := range ops.WarnOfKeptRecipients(before, after) {
		f.Remedies = append(f.Remedies, further...)
		r.Report(f)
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

// describeHolder formats h for a message: only the name for a person, and the kind and name for any
// other holder.
func describeHolder(h remaining.Holder) string {
	if h.Kind == remaining.Person {
		return h.Name
	}
	return string(h.Kind) + " " + h.Name
}
