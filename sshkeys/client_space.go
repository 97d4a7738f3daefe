package sshkeys

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// maxSteps limits the work of one search for addresses or host names. Only patterns with many wildcards
// reach it.
const maxSteps = 200_000

// globSet matches a text against several globs at once, piece by piece. It consists of the globs, each
// followed by a NUL byte.
type globSet string

// globState holds the sorted offsets in a globSet at which matching can continue. If two texts lead to
// the same state, they match the same globs, whatever is appended to both.
type globState []int

// start returns the state for the empty text.
func (g globSet) start() (state globState) {
	for at := range len(g) {
		if at == 0 || g[at-1] == 0 {
			state = g.enter(state, at)
		}
	}
	return state
}

// enter adds the given offset to state. It also adds the offsets behind any stars at that offset, because
// a star can match the empty text.
func (g globSet) enter(state globState, at int) globState {
	for ; g[at] == '*'; at++ {
		state = append(state, at)
	}
	return append(state, at)
}

// read returns the state that follows from appending text.
func (g globSet) read(state globState, text string) globState {
	for i := range len(text) {
		var next globState
		for _, at := range state {
			switch g[at] {
			case '*':
				next = g.enter(next, at)
			case '?', text[i]:
				next = g.enter(next, at+1)
			}
		}
		slices.Sort(next)
		state = slices.Compact(next)
	}
	return state
}

// listMatches returns the part of state that stands for the globs that match the text as it is.
func (g globSet) listMatches(state globState) globState {
	return slices.DeleteFunc(slices.Clone(state), func(at int) bool { return g[at] != 0 })
}

// formatKey returns a map key that identifies the lists of numbers.
func formatKey(lists ...[]int) string {
	var key []byte
	for _, list := range lists {
		key = binary.AppendUvarint(key, uint64(len(list)))
		for _, n := range list {
			key = binary.AppendUvarint(key, uint64(n))
		}
	}
	return string(key)
}

// findHostNames returns host names that match the globs in every possible combination. isComplete is
// false if the search has reached its limit.
func findHostNames(globs []string) (names []string, isComplete bool) {
	var set globSet
	for _, g := range globs {
		set += globSet(strings.ToLower(g) + "\x00")
	}

	type partialName struct {
		text  string
		state globState
	}
	const alphabet = "abcdefghijklmnopqrstuvwxyz0123456789-_."
	queue := []partialName{{"", set.start()}}
	seen, hasName := map[string]bool{}, map[string]bool{}
	for i := 0; i < len(queue); i++ {
		if i*len(alphabet) > maxSteps {
			return names, false
		}

		for _, letter := range strings.Split(alphabet, "") {
			next := partialName{queue[i].text + letter, set.read(queue[i].state, letter)}
			if key := formatKey(next.state); !seen[key] {
				seen[key] = true
				queue = append(queue, next)
			}
			if key := formatKey(set.listMatches(next.state)); !hasName[key] {
				hasName[key] = true
				names = append(names, next.text)
			}
		}
	}
	return names, true
}

// A form describes the addresses that are written in one way. Each of these letters stands for some bits
// of the address, and any other character stands for itself:
//
//	D  8 bits, written in decimal
//	X  4 bits, written as a hexadecimal digit
//	N  like X, but not zero
//	Z  4 zero bits that are not written
//	G  16 bits that are not all zero, written without leading zeros
const ipv4Form = "D.D.D.D"

// groupForms lists the forms for which G stands.
var groupForms = []string{"NXXX", "ZNXX", "ZZNX", "ZZZN"}

// listIPv6Forms returns a form for each choice of the groups that are zero, because that choice decides
// where "::" is written.
func listIPv6Forms() (forms []string) {
	for nonzero := range 1 << 8 {
		var example [16]byte
		for group := range 8 {
			example[2*group+1] = byte(nonzero >> group & 1)
		}

		text := netip.AddrFrom16(example).String()
		omitted := 8 - strings.Count(text, "0") - strings.Count(text, "1")
		forms = append(forms, strings.NewReplacer("1", "G", "0", "ZZZZ0", "::", "::"+strings.Repeat("ZZZZ", omitted)).Replace(text))
	}
	return forms
}

// impossibleNetworks holds addresses that sshd never sees at an end of a connection. One of them is
// excludedAddr. sshd converts the IPv4 addresses in the last network.
var impossibleNetworks = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/32"),
	netip.MustParsePrefix("::/128"),
	netip.MustParsePrefix("::ffff:0:0/96"),
}

// addressSearch builds all addresses digit by digit. It abandons a partial address if no network or glob
// can distinguish it from one that it has already completed.
type addressSearch struct {
	within   []netip.Prefix // limits the search, unless it is empty
	networks []netip.Prefix
	globs    globSet
	seen     map[[2]string]bool
	found    []netip.Addr
}

// findAddresses returns addresses that match the networks and globs in every possible combination. It
// searches only the networks in within, unless that list is empty. isComplete is false if the search has
// reached its limit.
func findAddresses(within, networks []netip.Prefix, globs []string) (found []netip.Addr, isComplete bool) {
	s := addressSearch{within: within, networks: slices.Concat(impossibleNetworks, within, networks), seen: map[[2]string]bool{}}
	var all []int
	for i := range s.networks {
		all = append(all, i)
	}

	mayMatchIPv6 := false
	for _, g := range globs {
		// sshd compares the original with addresses, and the lower-case form with host names.
		s.globs += globSet(g + "\x00" + strings.ToLower(g) + "\x00")
		mayMatchIPv6 = mayMatchIPv6 || strings.Trim(strings.ToLower(g), "0123456789abcdef:*?") == ""
	}

	s.complete(netip.PrefixFrom(netip.IPv4Unspecified(), 0), ipv4Form, all, s.globs.start())

	anyIPv6 := netip.PrefixFrom(netip.IPv6Unspecified(), 0)
	if mayMatchIPv6 {
		for _, form := range listIPv6Forms() {
			s.complete(anyIPv6, form, all, s.globs.start())
		}
	} else {
		s.complete(anyIPv6, strings.Repeat("X", 32), all, nil)
	}

	return slices.DeleteFunc(s.found, func(a netip.Addr) bool { return containsAddr(impossibleNetworks, a) }), len(s.seen) < maxSteps
}

// complete appends the given form to the partial address p in every way. networks has the indexes of the
// networks that may contain the result, and state is the result of reading the text of p.
func (s *addressSearch) complete(p netip.Prefix, form string, networks []int, state globState) {
	if len(s.within) > 0 && !slices.ContainsFunc(s.within, p.Overlaps) {
		return
	}

	if form == "" {
		state = s.globs.listMatches(state)
	}
	networks = slices.DeleteFunc(slices.Clone(networks), func(i int) bool { return !s.networks[i].Overlaps(p) })
	key := [2]string{form, formatKey(networks, state)}
	if s.seen[key] || len(s.seen) >= maxSteps {
		return
	}
	s.seen[key] = true

	if form == "" {
		s.found = append(s.found, p.Addr())
		return
	}

	// If nothing depends on the remaining digits, one value of each is enough.
	isDecided := len(state) == 0 && !slices.ContainsFunc(networks, func(i int) bool { return s.networks[i].Bits() > p.Bits() })

	rest := form[1:]
	appendDigits := func(bits, first, base int) {
		for value := first; value < 1<<bits; value++ {
			s.complete(extendPrefix(p, bits, value), rest, networks, s.globs.read(state, strconv.FormatInt(int64(value), base)))
			if isDecided {
				return
			}
		}
	}
	switch form[0] {
	case 'D':
		appendDigits(8, 0, 10)
	case 'X':
		appendDigits(4, 0, 16)
	case 'N':
		appendDigits(4, 1, 16)
	case 'Z':
		s.complete(extendPrefix(p, 4, 0), rest, networks, state)
	case 'G':
		for _, group := range groupForms {
			s.complete(p, group+rest, networks, state)
		}
	default:
		s.complete(p, rest, networks, s.globs.read(state, form[:1]))
	}
}

// extendPrefix returns p extended by the given number of bits, which have the given value. The bits must
// lie within one byte.
func extendPrefix(p netip.Prefix, bits, value int) netip.Prefix {
	bytes := p.Addr().AsSlice()
	bytes[p.Bits()/8] |= byte(value << (8 - p.Bits()%8 - bits))
	a, _ := netip.AddrFromSlice(bytes) // the length is that of an address
	return netip.PrefixFrom(a, p.Bits()+bits)
}

func containsAddr(networks []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(a) })
}
