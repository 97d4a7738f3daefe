package sshkeys

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestG4ExpiryIsInStandardTime(t *testing.T) {
	for name, hours := range map[string]time.Duration{"CET-1CEST,M3.5.0,M10.5.0/3": 1, "AEST-10AEDT,M10.1.0,M4.1.0/3": 10} {
		zone, err := ZoneOf(name)
		if err != nil {
			t.Fatal(err)
		}
		for at := time.Date(2026, 1, 1, 0, 30, 0, 0, time.UTC); at.Year() == 2026; at = at.Add(time.Hour) {
			want := at.Add(hours * time.Hour).Format("20060102150405")
			option, err := Options{Location: zone}.expiryOption(at)
			own, _ := parseExpiry(want, zone)
			if foreign, _ := parseAnyExpiry(want, zone); err != nil || !strings.Contains(option, want) || !own.Equal(at) || !foreign.Equal(at) {
				t.Fatalf("%s in %s: written as %s (%v); %s is read as %s and %s", at, name, option, err, want, own, foreign)
			}
		}
	}
}

func TestReadPenalties(t *testing.T) {
	for text, want := range map[string]Penalties{
		"": {}, "persourcepenalties no": {},
		"persourcepenalties crash:90 authfail:5 min:15 overflow:permissive\npersourcenetblocksize 32:128": {5 * time.Second, 15 * time.Second, 32},
		"PerSourcePenalties authfail:0.500000 min:15.000000\nPerSourceNetBlockSize 24:64":                 {time.Second / 2, 15 * time.Second, 24},
	} {
		if got := ParseConfig(text).ReadPenalties(); got != want {
			t.Errorf("%q: %+v, want %+v", text, got, want)
		}
	}
}

func TestFindConfigFile(t *testing.T) {
	for title, want := range map[string]string{
		"sshd: /usr/sbin/sshd -D [listener] 0 of 10-100 startups":              "",
		"sshd: /usr/sbin/sshd -f /a -Def /b c [listener] 0 of 10-100 startups": "/b c",
		"/usr/sbin/sshd -f/a -i -E/f":                                          "/a",
	} {
		if got := FindConfigFile(title); got != want {
			t.Errorf("%q: %q, want %q", title, got, want)
		}
	}
}

func TestSeveralRevocationFiles(t *testing.T) {
	if got := ParseConfig("revokedkeys /a /b").ListRevocationFiles(); !slices.Equal(got, []string{"/a", "/b"}) {
		t.Errorf("the files are %q", got)
	}
}

// OpenSSH 10.5 makes such a host key by default.
func TestMLDSAHostKeyIsNamed(t *testing.T) {
	const kind = "ssh-mldsa44-ed25519@openssh.com"
	if _, err := ParsePublicLine([]byte(kind + " AAAA root@host\n")); err == nil || !strings.Contains(err.Error(), kind) {
		t.Errorf("the error is %v", err)
	}
}
