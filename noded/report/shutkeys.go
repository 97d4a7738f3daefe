package report

import (
	"bytes"
	"encoding/base64"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// keyLine is a line of authorized_keys.
type keyLine struct {
	key  cluster.SSHKey
	from string    // patterns, with commas; empty: from anywhere
	ends time.Time // zero: never
}

// ShutKeys finds keys that sshd refuses although they have lines in authorized_keys:
// each line has expired or does not allow the address of the key's owner. texts are the
// contents of all files that sshd reads. Keys without a line are left out, because
// the node's state reports them.
func ShutKeys(texts [][]byte, wanted []sshkeys.Authorized, now time.Time) (shut []rpc.ShutKey) {
	var all []keyLine
	for _, text := range texts {
		all = append(all, parseKeyLines(text, wanted)...)
	}
	for _, a := range wanted {
		for _, k := range a.Keys {
			own := slices.DeleteFunc(slices.Clone(all), func(l keyLine) bool { return !bytes.Equal(l.key.Blob, k.Blob) })
			if len(own) == 0 {
				continue
			}
			for _, p := range a.From {
				if why := refusedBy(own, p.Addr(), now); why != "" {
					shut = append(shut, rpc.ShutKey{Node: a.Node, Key: k, Address: p.Addr(), Why: why})
				}
			}
		}
	}
	return shut
}

// refusedBy says why sshd refuses the key of these lines when it comes from an address,
// or returns "" if a line accepts it.
func refusedBy(lines []keyLine, from netip.Addr, now time.Time) (why string) {
	for _, l := range lines {
		switch {
		case !l.ends.IsZero() && now.After(l.ends):
			why = "its line has expired " + l.ends.UTC().Format(time.RFC3339)
		case l.from != "" && !fromMatches(l.from, from):
			why = `its line says from="` + l.from + `"`
		default:
			return ""
		}
	}
	return why
}

// fromMatches reports whether an address matches a from= list by the rules of sshd. The
// list holds addresses, networks, and patterns with * and ?. An entry after ! excludes.
func fromMatches(list string, a netip.Addr) bool {
	found := false
	for one := range strings.SplitSeq(list, ",") {
		one, not := strings.CutPrefix(strings.TrimSpace(one), "!")
		hit := one == a.String()
		if p, err := netip.ParsePrefix(one); err == nil {
			hit = p.Contains(a)
		} else if ok, err := path.Match(one, a.String()); err == nil {
			hit = hit || ok
		}
		if hit && not {
			return false
		}
		found = found || hit
	}
	return found
}

// parseKeyLines returns the lines of authorized_keys that have the text of a wanted key. It does not
// decode the others, of which there may be 100,000.
func parseKeyLines(text []byte, wanted []sshkeys.Authorized) (all []keyLine) {
	var encoded [][]byte
	for _, a := range wanted {
		for _, k := range a.Keys {
			encoded = append(encoded, base64.RawStdEncoding.AppendEncode(nil, k.Blob))
		}
	}

	for l := range bytes.Lines(text) {
		if !slices.ContainsFunc(encoded, func(key []byte) bool { return bytes.Contains(l, key) }) {
			continue
		}

		key, _, options, _, err := ssh.ParseAuthorizedKey(l)
		if err != nil {
			continue
		}

		k := keyLine{key: cluster.SSHKey{Type: key.Type(), Blob: key.Marshal()}}
		for _, o := range options {
			name, value, _ := strings.Cut(o, "=")
			value = strings.Trim(value, `"`)
			switch strings.ToLower(name) {
			case "from":
				k.from = value
			case "expiry-time":
				k.ends = expiryOf(value)
			}
		}

		all = append(all, k)
	}

	return all
}

// anyZone is the largest difference between UTC and a local time. sshd reads an expiry
// time without a Z in the machine's time zone, so such a line counts as expired only
// when it has expired in every zone.
const anyZone = 14 * time.Hour

// expiryOf reads the value of expiry-time=. It returns zero for an unknown format.
func expiryOf(value string) time.Time {
	digits, utc := strings.CutSuffix(value, "Z")
	for _, layout := range []string{"20060102150405", "200601021504", "20060102"} {
		if t, err := time.Parse(layout, digits); err == nil {
			if !utc {
				t = t.Add(anyZone)
			}
			return t
		}
	}
	return time.Time{}
}
