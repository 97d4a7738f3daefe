package check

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
	key       cluster.SSHKey
	from      string    // comma-separated patterns of the from= option; empty allows any address
	expiresAt time.Time // expiry time; zero if the line never expires
}

// ShutKeys finds those of the given node keys that sshd refuses although they are in authorized_keys. A
// key is refused if each of its lines has expired or excludes the node's address. The parameter
// texts holds the contents of all key files that sshd reads. Keys without any line are left out,
// because the node's state report covers them.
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

// refusedBy takes the authorized_keys lines of one key, and returns the reason why they refuse a login
// from the given address. It returns "" if any line allows the login.
func refusedBy(lines []keyLine, from netip.Addr, now time.Time) (why string) {
	for _, l := range lines {
		switch {
		case !l.expiresAt.IsZero() && now.After(l.expiresAt):
			why = "its line has expired " + l.expiresAt.UTC().Format(time.RFC3339)
		case l.from != "" && !fromMatches(l.from, from):
			why = `its line says from="` + l.from + `"`
		default:
			return ""
		}
	}
	return why
}

// fromMatches reports whether a matches the list of a from= option, by sshd's rules. The list holds
// addresses, networks, and patterns with * and ?. A matching entry that starts with ! rejects the
// address.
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

// parseKeyLines parses the lines of an authorized_keys file that contain the base64 text of one of the
// given keys. It skips the other lines without decoding them, since there may be 100,000.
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
				k.expiresAt = expiryOf(value)
			}
		}

		all = append(all, k)
	}

	return all
}

// maxZoneOffset is the largest difference between UTC and a local time. sshd reads an expiry
// time without a Z in the machine's time zone, so such a line counts as expired only
// when it has expired in every zone.
const maxZoneOffset = 14 * time.Hour

// expiryOf parses the value of an expiry-time= option in authorized_keys. It returns the zero time for
// an unknown format.
func expiryOf(value string) time.Time {
	digits, utc := strings.CutSuffix(value, "Z")
	for _, layout := range []string{"20060102150405", "200601021504", "20060102"} {
		if t, err := time.Parse(layout, digits); err == nil {
			if !utc {
				t = t.Add(maxZoneOffset)
			}
			return t
		}
	}
	return time.Time{}
}
