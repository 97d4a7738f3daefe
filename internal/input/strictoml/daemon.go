package strictoml

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"strings"

	"github.com/BurntSushi/toml"
)

// maxWarnings is the maximum number of warnings about one file.
const maxWarnings = 20

// ListWarnings returns warnings about a daemon's configuration file: path is a dangling symlink, or two
// keys differ only in case. These problems are not errors, because release 0.3.0 starts with such a
// file.
func ListWarnings(path string) (warnings []string) {
	s, err := readSource(path)
	if target, linkErr := os.Readlink(path); linkErr == nil && errors.Is(err, fs.ErrNotExist) {
		return []string{fmt.Sprintf("%s is a link to %q, which is missing, so the defaults apply and the daemon listens on all addresses", path, target)}
	}
	if err != nil {
		return nil // DecodeFile reports the error
	}

	doc, err := s.parse()
	if err != nil {
		return nil // DecodeFile reports the syntax error
	}

	seen := map[string]string{}
	for i, key := range doc.Keys {
		name := toml.Key(key).String()
		if other, ok := seen[strings.ToLower(name)]; ok && len(warnings) < maxWarnings {
			warnings = append(warnings,
				fmt.Sprintf("%s:%d: %q and %q are the same key, and either may be used; delete one",
					path, s.convertLine(findLine(s.text, s.findKey(i))), name, other))
		}
		seen[strings.ToLower(name)] = name
	}
	return warnings
}

// Addresses is a list of IP addresses that gives user-friendly errors when it is decoded from TOML.
type Addresses []netip.Addr

// UnmarshalTOML implements toml.Unmarshaler.
func (a *Addresses) UnmarshalTOML(value any) error {
	items, ok := value.([]any)
	if !ok {
		return errors.New(`want a list: ["192.0.2.11"]`)
	}

	*a = Addresses{}
	for _, item := range items {
		text := fmt.Sprint(item)
		if network, err := netip.ParsePrefix(text); err == nil {
			return fmt.Errorf("%q has the length of a network; write %q", text, network.Addr())
		}
		address, err := netip.ParseAddr(text)
		if err != nil {
			return fmt.Errorf("%.80q is no IP address; want one such as 192.0.2.11, without a name or a port", text)
		}
		*a = append(*a, address)
	}
	return nil
}

// Networks is a list of IP addresses and networks that gives user-friendly errors when it is decoded
// from TOML.
type Networks []netip.Prefix

// UnmarshalTOML implements toml.Unmarshaler.
func (n *Networks) UnmarshalTOML(value any) error {
	items, ok := value.([]any)
	if !ok {
		return errors.New(`want a list: ["192.0.2.50"]`)
	}

	*n = Networks{}
	for _, item := range items {
		text := fmt.Sprint(item)
		network, _ := netip.ParsePrefix(text)
		if address, err := netip.ParseAddr(text); err == nil && address.Zone() == "" {
			network = netip.PrefixFrom(address, address.BitLen())
		}

		switch {
		case !network.IsValid() || network.Addr().Is4In6():
			return fmt.Errorf("%.80q is no IP address or network; want one such as 192.0.2.50 or 192.0.2.0/24", text)
		case network != network.Masked():
			return fmt.Errorf("%q is ambiguous; write %q for the machine, or %q for its network", text, network.Addr(), network.Masked())
		}
		*n = append(*n, network)
	}
	return nil
}
