package sshkeys

import (
	"fmt"
	"time"

	"rolekey/cluster"
)

// westernmost is UTC-12, the time zone whose clocks are furthest behind. If an expiry is written as
// local time in this zone, an sshd in any other zone expires the key early rather than late.
var westernmost = time.FixedZone("", -12*60*60)

// ExportKey returns standalone authorized_keys lines for the person's key k, in a form that no cluster
// will manage or remove. If p.Until is zero, the key does not expire.
//
// A key that expires gets two lines, because the version and time zone of the sshd that will read them
// are unknown. The first has the exact time in UTC, and is skipped by sshd before 9.1. The second has a
// local time, chosen so that the key does not expire late in any zone.
func (p Person) ExportKey(k cluster.SSHKey, minRSABits int) ([]string, error) {
	if !personName().MatchString(p.Name) {
		return nil, fmt.Errorf("the name %.64q is not valid", p.Name)
	}
	if err := CheckPersonKey(k, minRSABits); err != nil {
		return nil, err
	}

	type form struct {
		options Options
		comment string
	}
	const comment = "exported from Rolekey"
	forms := []form{{Options{ExpiryZ: true}, comment}, {Options{Location: westernmost}, comment + ", for sshd before 9.1"}}
	if p.Until.IsZero() {
		forms = []form{{Options{NoExpiry: true}, comment}}
	}

	var lines []string
	for _, f := range forms {
		options, err := p.options(f.options)
		if err != nil {
			return nil, err
		}
		lines = append(lines, joinOptions(options, p.Options.Find(k))+textOf(k, p.Name+" ("+f.comment+")"))
	}

	return lines, nil
}
