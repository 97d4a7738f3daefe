package cluster

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// Maximum lengths of a host name and of each of its labels (RFC 1035 §2.3.4).
const (
	maxName  = 253
	maxLabel = 63
)

// Name is the host name of a node or cluster. It consists of dot-separated labels of lower-case
// letters, digits and inner hyphens, and the last label must not be all digits. The grammar is
// deliberately stricter than DNS, because names are written to known_hosts, where a wildcard could
// match every host.
type Name string

// ParseName parses a host name and returns its canonical form, in lower case and without a trailing
// dot.
func ParseName(s string) (Name, error) {
	name := strings.Map(lower, strings.TrimSuffix(s, "."))
	if err := checkParts(name); err != nil {
		return "", fmt.Errorf("host name %q: %w", clip(s), err)
	}
	return Name(name), nil
}

// Check returns an error unless n is a valid host name in the canonical form that ParseName returns.
func (n Name) Check() error {
	if parsed, err := ParseName(string(n)); err != nil || parsed == n {
		return err
	}
	return fmt.Errorf("host name %q: want lower case, and no dot at the end", clip(string(n)))
}

// lower converts the ASCII letters A to Z to lower case. It leaves Unicode look-alikes unchanged, so
// that host name validation rejects them.
func lower(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}

func checkParts(name string) error {
	switch {
	case name == "":
		return errors.New("it is empty")
	case len(name) > maxName:
		return fmt.Errorf("it is longer than %d characters", maxName)
	}

	labels := strings.Split(name, ".")
	for _, l := range labels {
		if err := checkLabel(l); err != nil {
			return err
		}
	}

	if last := labels[len(labels)-1]; strings.Trim(last, "0123456789") == "" {
		return errors.New("its last part is a number, so it looks like an IP address")
	}
	return nil
}

func checkLabel(l string) error {
	for _, c := range l {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
			return fmt.Errorf("character %q is not allowed: use letters from a to z, digits, hyphens and dots", c)
		}
	}

	switch {
	case l == "":
		return errors.New("a dot has nothing before or after it")
	case len(l) > maxLabel:
		return fmt.Errorf("the part %q is longer than %d characters", clip(l), maxLabel)
	case l[0] == '-' || l[len(l)-1] == '-':
		return fmt.Errorf("the part %q begins or ends with a hyphen", clip(l))
	}
	return nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Name) UnmarshalText(b []byte) (err error) {
	*n, err = ParseName(string(b))
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (n Name) MarshalText() ([]byte, error) { return []byte(n), nil }

// ParseAddr parses a unicast IP address without a zone. It accepts only the canonical form, because an
// address must have a single representation in signed documents and in files.
func ParseAddr(s string) (netip.Addr, error) {
	a, err := netip.ParseAddr(s)
	if err != nil {
		// Do not wrap err, which quotes all of s, however long it is.
		return netip.Addr{}, fmt.Errorf("address %q: want an IP address", clip(s))
	}
	if err := CheckAddr(a); err != nil {
		return netip.Addr{}, err
	}
	if a.String() != s {
		return netip.Addr{}, fmt.Errorf("address %q: write it as %s", clip(s), a)
	}
	return a, nil
}

// CheckAddr returns an error for an address that no node can have: one with a zone,
// an unspecified or multicast address, or an IPv4 address written as IPv6.
func CheckAddr(a netip.Addr) error {
	if !a.IsValid() || a.Zone() != "" || a.IsUnspecified() || a.IsMulticast() || a.Is4In6() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
		return fmt.Errorf("address %q: want a plain unicast IPv4 or IPv6 address", clip(a.String()))
	}
	return nil
}
