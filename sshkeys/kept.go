package sshkeys

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
)

// keptComment is the first line of a kept block: one that a cluster has left behind, with the lines of
// its administrators, because the account has no other key. The Debian package writes the same
// block when it is purged.
const keptComment = "# ROLEKEY KEPT: this machine has left the cluster; these lines stay until they expire"

// PersonLine is the line of a person's key in a cluster's block.
type PersonLine struct {
	Name  string
	Key   cluster.SSHKey
	From  string    // the value of from=; "": anywhere
	Until time.Time // zero: no expiry-time=

	text string
}

// PersonLines returns the lines of people in a cluster's block of authorized_keys. zone is that of
// sshd, for expiry times without Z. A line whose time sshd cannot read is left out.
func PersonLines(content []byte, id cluster.UUID, zone *time.Location) []PersonLine {
	return Owner{Cluster: id}.ListPersonLines(content, zone)
}

// ListPersonLines does what PersonLines does, for all lines of the owner.
func (o Owner) ListPersonLines(content []byte, zone *time.Location) (found []PersonLine) {
	for _, e := range o.readOwnEntries(content) {
		p := PersonLine{Name: PersonOf(e.comment), Key: e.key, From: e.findValue("from"), text: e.text}
		ok := p.Name != ""
		for _, value := range e.listValues("expiry-time") {
			until, valid := parseExpiry(value, zone)
			p.Until = until
			ok = ok && valid
		}
		if ok {
			found = append(found, p)
		}
	}
	return found
}

// parseExpiry reads what expiryOption writes.
func parseExpiry(text string, zone *time.Location) (time.Time, bool) {
	text, utc := strings.CutSuffix(text, "Z")
	if utc {
		zone = time.UTC
	}
	t, err := parseStandardTime("20060102150405", text, cmp.Or(zone, time.Local))
	return t, err == nil
}

// KeptBlock makes the block that a cluster leaves behind in authorized_keys. The lines are
// unchanged. Without lines the block is empty. If the machine joins the cluster again, the
// cluster's block replaces this one.
func KeptBlock(id cluster.UUID, people []PersonLine) Block {
	b := Block{cluster: id, file: authorizedKeys}
	for _, p := range people {
		b.lines = append(b.lines, blockLine{p.text, string(p.Key.Blob)})
	}
	b.sort()
	if len(b.lines) > 0 {
		b.lines = slices.Insert(b.lines, 0, blockLine{text: keptComment})
	}
	return b
}

// KeptClusters returns the clusters that have left a block behind in authorized_keys.
func KeptClusters(content []byte) []cluster.UUID {
	if !bytes.Contains(content, []byte(keptComment)) {
		return nil
	}
	var found []cluster.UUID
	var before string
	for raw := range bytes.Lines(content) {
		text := string(bytes.Trim(raw, blanks))
		if id, ok := parseMarker(before, beginPrefix); ok && text == keptComment && !slices.Contains(found, id) {
			found = append(found, id)
		}
		before = text
	}
	return found
}

// commonRSABits is the size of many older keys. Every sshd accepts it by default.
const commonRSABits = 2048

// UnrestrictedKeys returns the keys in authorized_keys that surely let their owner in when all
// clusters have gone. A key does not count if it is weak or Rolekey's, or if an option limits its
// origin, its time or its command, or if it is spelled in an unusual way, because nobody can tell
// whether it is of use then.
func UnrestrictedKeys(content []byte) []cluster.SSHKey {
	var found []cluster.SSHKey
	for raw := range bytes.Lines(content) {
		if e, ok := readEntry(raw); ok && e.isUnrestricted() {
			found = append(found, e.key)
		}
	}
	return found
}

func (e keyEntry) isUnrestricted() bool {
	limited := slices.ContainsFunc(e.listOptionNames(), func(name string) bool { return !plainOptions[name] })
	if limited || !e.usual || isComment(e.comment, authorizedKeys) {
		return false
	}
	_, err := ParsePersonKey(e.key)
	return err == nil || rsaBits(e.key) >= commonRSABits
}

// AcceptsKey reports whether sshd accepts the type and size of a key, and has not revoked it.
func (c Config) AcceptsKey(k cluster.SSHKey) bool {
	return len(c.keyRefusals([]cluster.SSHKey{k})) == 0
}
