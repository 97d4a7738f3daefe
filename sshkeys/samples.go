package sshkeys

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Sample is a login, and the configuration that sshd applies to it. It stands for all logins that sshd's
// Match, AllowUsers and DenyUsers lines do not distinguish from it.
type Sample struct {
	Login  Login
	Config Config
}

// Scope is a set of logins to one account.
type Scope struct {
	User      string
	From      []netip.Prefix   // the clients' networks; empty means any address
	Endpoints []netip.AddrPort // where sshd listens; an unspecified address stands for any address
}

// ErrNotCovered means that sshd may treat some logins unlike all samples, so that the samples prove
// nothing about all logins.
var ErrNotCovered = errors.New("not all cases of sshd's configuration can be checked")

// maxSamples limits the number of samples, each of which may cost a run of sshd.
const maxSamples = 1000

// SampleLogins returns a sample for each kind of login in the scope. Every verdict about all clients
// rests on these samples. c may be the configuration for any login, because each has the conditions of
// all Match lines.
//
// The function ask returns the configuration for a login. It should cache its results by Alike. The
// samples are incomplete if there is an error, which either comes from ask or wraps ErrNotCovered.
func (c Config) SampleLogins(scope Scope, ask func(Login) (Config, error)) ([]Sample, error) {
	samples, err := c.askAboutLogins(scope, nil, ask)

	// A Match block can have its own AllowUsers and DenyUsers, which only sshd's answers reveal.
	var hostLists []string
	for _, s := range samples {
		hostLists = append(hostLists, s.Config.listUserHosts(scope.User)...)
	}
	if err != nil || len(hostLists) == 0 {
		return samples, err
	}

	slices.Sort(hostLists)
	return c.askAboutLogins(scope, slices.Compact(hostLists), ask)
}

// listUserHosts returns the host parts of the entries in AllowUsers and DenyUsers that apply to the user.
func (c Config) listUserHosts(user string) (hostLists []string) {
	for _, entry := range slices.Concat(c.listSettingValues("AllowUsers"), c.listSettingValues("DenyUsers")) {
		if name, hosts, isLimited := strings.Cut(entry, "@"); isLimited && matchGlob(name, user) {
			hostLists = append(hostLists, hosts)
		}
	}
	return hostLists
}

// askAboutLogins calls ask for each login that chooseLogins returns.
func (c Config) askAboutLogins(scope Scope, hostLists []string, ask func(Login) (Config, error)) (samples []Sample, err error) {
	choose := sync.OnceValues(func() ([]Login, error) { return c.chooseLogins(scope, hostLists) })
	if c.from.chosen != nil {
		cached, _ := c.from.chosen.LoadOrStore(makeChoiceKey(scope, hostLists), choose)
		choose = cached.(func() ([]Login, error))
	}

	logins, notCovered := choose()
	for _, l := range logins {
		l.User = scope.User
		answer, err := ask(l)
		if err != nil {
			return samples, err
		}
		samples = append(samples, Sample{l, answer})
	}
	return samples, notCovered
}

// makeChoiceKey identifies the arguments of chooseLogins. It avoids package fmt, because a search calls it
// for every account of the machine.
func makeChoiceKey(scope Scope, hostLists []string) string {
	var key []byte
	for _, network := range scope.From {
		key = append(network.AppendTo(key), ' ')
	}
	for _, end := range scope.Endpoints {
		key = append(end.AppendTo(key), ';')
	}
	for _, hosts := range hostLists {
		key = strconv.AppendQuote(key, hosts)
	}
	return string(key)
}

// chooseLogins returns a login, without its user, for each case that the Match lines and the given host
// parts of AllowUsers and DenyUsers distinguish. An error wraps ErrNotCovered.
func (c Config) chooseLogins(scope Scope, hostLists []string) (logins []Login, err error) {
	clients, clientsErr := c.chooseClients(scope.From, hostLists)
	ends, endsErr := c.chooseEndpoints(scope.Endpoints)
	for _, from := range clients {
		for _, to := range ends {
			logins = append(logins, Login{From: from.addr, Host: from.name, To: to.Addr(), Port: to.Port()})
		}
	}

	if len(logins) > maxSamples {
		return logins[:maxSamples], fmt.Errorf("%w: there are more than %d", ErrNotCovered, maxSamples)
	}
	return logins, cmp.Or(c.checkCriteria(), clientsErr, endsErr)
}

// checkCriteria returns an error if a Match line has a condition that no sample varies.
func (c Config) checkCriteria() error {
	for _, m := range c.from.criteria {
		if !m.isKnown() {
			return fmt.Errorf("%w: Rolekey does not understand a Match line with %.40q", ErrNotCovered, m.on)
		}
	}
	return nil
}

// usualClients holds the preferred samples. These addresses are reserved for documentation, so they get
// the configuration for an arbitrary client, and the reasons for its refusal are reported first.
var usualClients = []netip.Addr{netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("2001:db8::1")}

// chooseClients returns a client in the given networks for each case that the Match lines and hostLists
// distinguish. Without networks, a client may have any address.
func (c Config) chooseClients(networks []netip.Prefix, hostLists []string) (clients []caller, err error) {
	ofNames := parsePatterns(slices.Concat(c.listCriteria("host"), hostLists))
	all := parsePatterns(slices.Concat(c.listCriteria("address"), c.listCriteria("host"), hostLists))
	addresses, isComplete := findAddresses(networks, all.networks, all.globs)

	// Even with UseDNS, a client may have no name.
	names := []string{""}
	if c.UseDNS() {
		found, hasAllNames := findHostNames(ofNames.globs)
		names = append(names, found...)
		isComplete = isComplete && hasAllNames
	}

	seen := map[string]bool{}
	for _, a := range slices.Concat(usualClients, addresses) {
		if len(networks) > 0 && !containsAddr(networks, a) {
			continue
		}
		if len(clients) > maxSamples {
			break // chooseLogins reports that there are too many
		}

		for _, name := range names {
			client := caller{a, name}
			kind := c.classifyClient(client)
			for _, hosts := range hostLists {
				kind += fmt.Sprint(client.matchesHosts(hosts), " ")
			}

			if !seen[kind] {
				seen[kind] = true
				clients = append(clients, client)
			}
		}
	}
	return clients, all.explainGap(isComplete)
}

// chooseEndpoints returns a server address and port for each case that the Match lines distinguish. An
// unspecified address in listening stands for any address, not only for the machine's present ones,
// because an address such as the cluster's can move to the machine.
func (c Config) chooseEndpoints(listening []netip.AddrPort) (ends []netip.AddrPort, err error) {
	local := parsePatterns(c.listCriteria("localaddress"))
	anyAddress, isComplete := findAddresses(nil, local.networks, local.globs)

	seen := map[string]bool{}
	for _, end := range listening {
		addresses := []netip.Addr{end.Addr()}
		if end.Addr().IsUnspecified() {
			addresses = anyAddress
		}

		for _, a := range addresses {
			to := netip.AddrPortFrom(a, end.Port())
			if kind := c.classifyEnd(to); !seen[kind] {
				seen[kind] = true
				ends = append(ends, to)
			}
		}
	}
	return ends, local.explainGap(isComplete)
}

// listCriteria returns the pattern lists of the Match conditions on the given attribute.
func (c Config) listCriteria(on string) (lists []string) {
	for _, m := range c.from.criteria {
		if m.on == on {
			lists = append(lists, m.patterns)
		}
	}
	return lists
}

// patternSet holds the elements of some pattern lists, without their negations.
type patternSet struct {
	networks []netip.Prefix
	globs    []string
	unusual  string // an element that matches unusualAddress, if there is one
}

// unusualAddress matches the patterns that sshd may read as an address or network although package netip
// does not, such as 10.0/16 and 010.0.0.1, and those that name a network interface.
var unusualAddress = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[/%]|^(?i:(0x[0-9a-f]+|[0-9]+)(\.|$)){1,4}$`)
})

func parsePatterns(lists []string) (set patternSet) {
	for _, list := range lists {
		for pattern := range strings.SplitSeq(list, ",") {
			pattern = strings.TrimPrefix(pattern, "!")
			switch network, isNetwork := parseNetwork(pattern); {
			case isNetwork:
				set.networks = append(set.networks, network)
			case unusualAddress().MatchString(pattern):
				set.unusual = pattern
			case pattern != "*" && !slices.Contains(set.globs, pattern):
				set.globs = append(set.globs, pattern)
			}
		}
	}
	return set
}

// explainGap returns an error unless the samples for these patterns cover all cases. isComplete says
// whether the searches for the samples have stayed within their limit.
func (s patternSet) explainGap(isComplete bool) error {
	switch {
	case s.unusual != "":
		return fmt.Errorf("%w: Rolekey does not understand the address %.60q", ErrNotCovered, s.unusual)
	case !isComplete:
		return fmt.Errorf("%w: its patterns have too many wildcards", ErrNotCovered)
	}
	return nil
}
