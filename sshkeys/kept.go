package sshkeys

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
)

// keptComment is the first line of a "kept" block in authorized_keys. When a machine leaves the cluster
// and the account has no other key, the administrators' lines are kept in such a block. The Debian
// package writes the same block when it is purged.
const keptComment = "# ROLEKEY KEPT: this machine has left the cluster; these lines stay until they expire"

// PersonLine is a parsed authorized_keys line that Rolekey wrote for an administrator's key.
type PersonLine struct {
	Name  string
	Key   cluster.SSHKey
	From  string    // value of the from= option; empty allows any source address
	Until time.Time // value of the expiry-time= option; zero if there is none

	text string
}

// ListPersonLines returns the administrators' lines that cluster o manages in an authorized_keys file.
// If o.Listed is set, it also finds lines that were moved out of the cluster's block. zone is sshd's time
// zone, used for expiry times without a Z suffix. Lines whose expiry time cannot be parsed are skipped.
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

// parseExpiry parses an expiry-time value in the format that expiryOption writes. A value without a Z
// suffix is read in the given time zone, ignoring daylight saving time.
func parseExpiry(text string, zone *time.Location) (time.Time, bool) {
	text, utc := strings.CutSuffix(text, "Z")
	if utc {
		zone = time.UTC
	}
	t, err := parseStandardTime("20060102150405", text, cmp.Or(zone, time.Local))
	return t, err == nil
}

// KeptBlock builds the authorized_keys block that stays behind when the machine leaves cluster id. It
// has the given administrators' lines unchanged, and is empty if there are none. If the machine
// rejoins, the cluster's regular block replaces it.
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

// KeptClusters returns the IDs of the clusters that have left a block made by KeptBlock in the given
// authorized_keys content.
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

// commonRSABits is the size of many older RSA keys, which every sshd accepts by default.
const commonRSABits = 2048

func (e keyEntry) isUnrestricted() bool {
	limited := slices.ContainsFunc(e.options, func(o string) bool { return !plainOptions[strings.ToLower(o)] })
	if limited || !e.usual || isRolekeyComment(e.comment, authorizedKeys) {
		return false
	}
	_, err := ParsePersonKey(e.key)
	return err == nil || rsaBits(e.key) >= commonRSABits
}

// AcceptsKey reports whether sshd accepts the type and size of k, and k is not listed in sshd's
// RevokedKeys.
func (c Config) AcceptsKey(k cluster.SSHKey) bool {
	return len(c.keyRefusals([]cluster.SSHKey{k})) == 0
}
