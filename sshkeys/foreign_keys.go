package sshkeys

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
)

// ForeignKey describes a key in an authorized_keys line that Rolekey did not write.
type ForeignKey struct {
	Line       int            // line number, starting at 1
	Key        cluster.SSHKey // the key in canonical encoding, which may differ from the line's
	Comment    string
	Options    []string  // names of the options before the key, in lower case
	Refuses    bool      // true if the options deny access, like those of cloud-init's disable_root
	AboveBlock bool      // true if the line precedes the cluster's block of managed lines
	InBlock    bool      // true if the line is between the cluster's BEGIN and END markers
	Expires    time.Time // time after which sshd refuses the line; zero if never or unknown

	// Unrestricted is true if the key is certain to allow a login without limits on origin, time or
	// command, even after the machine has left all clusters. It is false for Rolekey's own keys, weak keys
	// and unusually encoded keys.
	Unrestricted bool

	// From lists the addresses in the line's from= option. It is nil if the option is absent or
	// contains a network, a pattern or a host name.
	From []netip.Addr
}

// HasExpired reports whether sshd refuses the line because of its expiry-time.
func (k ForeignKey) HasExpired(now time.Time) bool {
	return !k.Expires.IsZero() && now.Unix() > k.Expires.Unix()
}

// ListForeignKeys returns the keys in those lines of an authorized_keys file that cluster o does not
// manage. zone is sshd's time zone, used to interpret expiry times; nil means this process's local
// zone.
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
