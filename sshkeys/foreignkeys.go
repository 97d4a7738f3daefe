package sshkeys

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
)

// ForeignKey is a key in a line that Rolekey did not write.
type ForeignKey struct {
	Line       int            // from 1
	Key        cluster.SSHKey // in its canonical encoding, however the line spells it
	Comment    string
	Options    []string  // names of the options before the key, in lower case
	Refuses    bool      // the options give the key no access, as those of cloud-init's disable_root
	AboveBlock bool      // the block of the cluster follows in the file
	InBlock    bool      // the line stands between the markers of the cluster
	Expires    time.Time // sshd refuses the line after this time; zero: never, or not known
	// Unrestricted says that the line is one of those that UnrestrictedKeys counts.
	Unrestricted bool
	// From has the addresses of from=, unless it also has a network, a pattern or a name.
	From []netip.Addr
}

// HasExpired reports whether sshd refuses the line because of its expiry-time.
func (k ForeignKey) HasExpired(now time.Time) bool {
	return !k.Expires.IsZero() && now.Unix() > k.Expires.Unix()
}

// ForeignKeys returns the keys in an authorized_keys file that do not stand in the block
// of this cluster. They open the account whatever the candidate map says.
//
// Deprecated: Use [Owner.ListForeignKeys].
func ForeignKeys(content []byte, id cluster.UUID) []ForeignKey {
	return Owner{Cluster: id}.ListForeignKeys(content, nil)
}

// ListForeignKeys returns the keys in the lines of an authorized_keys file that are not the
// owner's. zone is that of sshd; nil means that of this process.
func (o Owner) ListForeignKeys(content []byte, zone *time.Location) (found []ForeignKey) {
	lines, mine, _ := o.claimFile(content, authorizedKeys)
	block := slices.Index(mine, true)
	begin := slices.IndexFunc(lines, func(l line) bool { return l.kind == beginOurs })
	end := slices.IndexFunc(lines, func(l line) bool { return l.kind == endOurs })

	for i, l := range lines {
		if mine[i] {
			continue
		}

		if e, ok := readEntry(l.bytes); ok {
			if found == nil {
				const shortestKey = 80
				found = make([]ForeignKey, 0, min(len(lines)-i, len(content)/shortestKey))
			}
			found = append(found, ForeignKey{
				Line:         i + 1,
				Key:          e.key,
				Comment:      strings.Clone(e.comment),
				Options:      e.listOptionNames(),
				Refuses:      refusesLogin(e.options),
				AboveBlock:   i < block,
				InBlock:      0 <= begin && begin < i && i < end,
				Expires:      e.findExpiry(cmp.Or(zone, time.Local)),
				Unrestricted: e.isUnrestricted(),
				From:         e.listFromAddresses(),
			})
		}
	}

	return found
}
