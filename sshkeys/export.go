package sshkeys

import (
	"fmt"
	"time"

	"rolekey/cluster"
)

// westernmost is the time zone whose clocks are furthest behind. In every other zone, sshd reads a
// local time of it as an earlier moment.
var westernmost = time.FixedZone("", -12*60*60)

// ExportKey returns lines of authorized_keys for one of the person's keys that no cluster treats as
// its own. A zero Until means that the key does not expire.
//
// A key that expires gets two lines, because the version and the time zone of the sshd that will
// read them are not known. The first has the exact time, in a form that sshd before 9.1 skips.
// The second has a local time that is not too late in any zone.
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
