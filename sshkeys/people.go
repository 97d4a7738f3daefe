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

// Person is an administrator whom the candidate map allows to log in to this node.
type Person struct {
	Name  string
	Keys  []cluster.SSHKey
	From  []netip.Prefix // allowed source addresses; empty allows any
	Until time.Time      // when sshd stops accepting the keys

	// Options holds the authorized_keys options for the FIDO security keys in Keys.
	Options cluster.OptionsByKey
}

// personPrefix, followed by a person's name, forms the comment on that person's key in authorized_keys.
const personPrefix = commentPrefix + "person:"

// personName matches the administrator names that are valid in a candidate map.
var personName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@+-]{0,63}$`) })

// PersonOf extracts the name from a key comment of the form "rolekey:person:<name>". It returns "" for
// any other comment.
func PersonOf(comment string) string {
	name, ok := strings.CutPrefix(comment, personPrefix)
	if !ok || !personName().MatchString(name) {
		return ""
	}
	return name
}

// WithPeople returns a copy of the authorized_keys block b, with a line added for each key of the given
// people:
//
//	from="<prefixes>",expiry-time="<YYYYMMDDHHMMSSZ>" <type> <blob> rolekey:person:<name>
//
// The option from= is omitted for a person who may log in from anywhere. Options for security keys
// follow expiry-time=, regardless of sshd's version. An sshd that is too old for these options refuses
// the line. Invalid entries are skipped and reported in the error, and the returned block is still
// valid.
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

// options returns the from= and expiry-time= options that all of the person's authorized_keys lines
// share.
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

// joinOptions joins a person's common options and one key's own options into the start of an
// authorized_keys line, including the trailing space. It returns "" if there are no options.
func joinOptions(common string, own cluster.KeyOptions) string {
	if text := strings.Trim(common+","+own.String(), ","); text != "" {
		return text + " "
	}
	return ""
}
