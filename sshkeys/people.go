package sshkeys

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
)

// Person is an administrator whose keys open this node, according to the map.
type Person struct {
	Name  string
	Keys  []cluster.SSHKey
	From  []netip.Prefix // where the keys may come from; none: anywhere
	Until time.Time      // when sshd stops accepting the keys
	// Options are those of the keys that are security keys.
	Options cluster.OptionsByKey
}

// personPrefix starts the comment of a person's key. The name follows.
const personPrefix = commentPrefix + "person:"

// personName matches the names that a map can have.
var personName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@+-]{0,63}$`) })

// PersonOf returns the name in the comment of a person's key, or "".
func PersonOf(comment string) string {
	name, ok := strings.CutPrefix(comment, personPrefix)
	if !ok || !personName().MatchString(name) {
		return ""
	}
	return name
}

// WithPeople returns a block of authorized_keys that also has a line for each key of these
// people:
//
//	from="<prefixes>",expiry-time="<YYYYMMDDHHMMSSZ>" <type> <blob> rolekey:person:<name>
//
// A person who may come from anywhere has no from=. The options of a security key follow
// expiry-time=, whatever the version of sshd: one that does not know them refuses the line.
// Invalid entries are left out, and the error names them; the returned block is valid even so.
func (b Block) WithPeople(list []Person, o Options) (Block, error) {
	b.lines = slices.Clone(b.lines)
	var errs []error
	for _, p := range list {
		lines, err := p.lines(o)
		if err != nil {
			errs = append(errs, fmt.Errorf("make key block: person %.64q: %w", p.Name, err))
		}
		b.lines = append(b.lines, lines...)
	}
	b.sort()
	return b, errors.Join(errs...)
}

func (p Person) lines(o Options) ([]blockLine, error) {
	if !personName().MatchString(p.Name) {
		return nil, errors.New("the name is not valid")
	}
	options, err := p.options(o)
	if err != nil {
		return nil, err
	}
	var lines []blockLine
	var errs []error
	for _, k := range p.Keys {
		if err := CheckPersonKey(k, o.MinRSABits); err != nil {
			errs = append(errs, err)
			continue
		}
		lines = append(lines, blockLine{joinOptions(options, p.Options.Find(k)) + textOf(k, personPrefix+p.Name), string(k.Blob)})
	}
	return lines, errors.Join(errs...)
}

// options returns the options that all lines of the person have.
func (p Person) options(o Options) (string, error) {
	until, err := o.expiryOption(p.Until)
	if err != nil {
		return "", err
	}
	from := ""
	if len(p.From) > 0 {
		if from, err = fromOption(p.From); err != nil {
			return "", err
		}
	}
	return from + until, nil
}

// joinOptions returns the options of a line and a blank, or nothing.
func joinOptions(common string, own cluster.KeyOptions) string {
	if text := strings.Trim(common+","+own.String(), ","); text != "" {
		return text + " "
	}
	return ""
}
