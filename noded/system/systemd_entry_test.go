package system

import (
	"encoding/json"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"
)

const (
	ownKey   = "SHA256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	otherKey = "SHA256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
	accepted = "Accepted publickey for root from 192.0.2.7 port 4000 ssh2: ED25519 " + ownKey
)

type fields map[string]any

// encodeEntry returns sshd's entry for a login, with some fields replaced.
func encodeEntry(changes fields) []byte {
	e := fields{
		"_BOOT_ID": "b1", "_UID": "0", "_PID": "70", "_EXE": "/usr/sbin/sshd", "_TRANSPORT": "syslog",
		"__MONOTONIC_TIMESTAMP": "5000000", "__REALTIME_TIMESTAMP": "9000000", "MESSAGE": accepted,
	}
	maps.Copy(e, changes)
	line, _ := json.Marshal(e)
	return line
}

func TestParseLogin(t *testing.T) {
	usual := Login{70, 5 * time.Second, time.UnixMicro(9e6), "root", netip.MustParseAddrPort("192.0.2.7:4000"), "publickey", ownKey, false, Certificate{}, "b1", ""}
	replace := func(old, next string) fields { return fields{"MESSAGE": strings.Replace(accepted, old, next, 1)} }
	certify := func(id, serial, authority string) func(*Login) {
		return func(l *Login) { l.Certified, l.Certificate = true, Certificate{id, serial, authority} }
	}
	for name, c := range map[string]struct {
		fields fields
		change func(*Login)
	}{
		"sshd":                   {},
		"sshd-session":           {fields: fields{"_EXE": "/usr/lib/openssh/sshd-session"}},
		"upgraded":               {fields: fields{"_EXE": "/usr/sbin/sshd (deleted)"}},
		"exited":                 {fields: fields{"_EXE": nil, "SYSLOG_IDENTIFIER": "sshd-session"}},
		"mapped address":         {fields: replace("192.0.2.7", "::ffff:192.0.2.7")},
		"certificate":            {fields: fields{"MESSAGE": strings.Replace(accepted, "ED25519", "ED25519-CERT", 1) + " ID x ssh2: RSA " + otherKey + " (serial 1) CA RSA " + otherKey}, change: certify("x ssh2: RSA "+otherKey, "1", otherKey)},
		"security key":           {fields: fields{"MESSAGE": strings.Replace(accepted, "ED25519", "ED25519-SK", 1) + ", signature count = 305419896"}},
		"certified security key": {fields{"MESSAGE": accepted + " ID a (serial 1) CA b c (serial 2) CA RSA " + otherKey + ", signature count = 7"}, certify("a (serial 1) CA b c", "2", otherKey)},
		"cut certificate":        {fields{"MESSAGE": accepted + " ID long"}, certify("long", "", "")},
		"zone":                   {replace("192.0.2.7", "fe80::1%eth0"), func(l *Login) { l.From = netip.MustParseAddrPort("[fe80::1]:4000") }},
		"unix socket":            {replace("192.0.2.7", "UNKNOWN"), func(l *Login) { l.From = netip.AddrPort{} }},
		"md5":                    {replace(ownKey, "MD5:00:11"), func(l *Login) { l.Key = "" }},
		"a host's key":           {replace("publickey", "hostbased"), func(l *Login) { l.Method, l.Key = "hostbased", "" }},
		"pam": {
			fields{"MESSAGE": "Accepted keyboard-interactive/pam for root from 192.0.2.7 port 4000 ssh2"},
			func(l *Login) { l.Method, l.Key = "keyboard-interactive/pam", "" },
		},
	} {
		want := usual
		if c.change != nil {
			c.change(&want)
		}
		if got, ok := parseLogin(encodeEntry(c.fields), "b1"); !ok || got != want {
			t.Errorf("%s: %+v, %v", name, got, ok)
		}
	}
}

func TestParseLoginRefuses(t *testing.T) {
	for name, f := range map[string]fields{
		"another boot":       {"_BOOT_ID": "b0"},
		"another user":       {"_UID": "1000"},
		"logger":             {"_EXE": "/usr/bin/logger", "_COMM": "sshd", "SYSLOG_IDENTIFIER": "sshd"},
		"no program":         {"_EXE": nil},
		"another's, exited":  {"_EXE": nil, "_UID": "1000", "SYSLOG_IDENTIFIER": "sshd"},
		"inherited output":   {"_TRANSPORT": "stdout"},
		"a claimed PID":      {"_PID": nil, "SYSLOG_PID": "70"},
		"two messages":       {"MESSAGE": []string{accepted, accepted}},
		"in a user name":     {"MESSAGE": "Invalid user " + accepted},
		"in a second line":   {"MESSAGE": "Invalid user x\n" + accepted},
		"from the child":     {"MESSAGE": accepted + " ID x [preauth]"},
		"a refusal":          {"MESSAGE": strings.Replace(accepted, "Accepted", "Failed", 1)},
		"a name, no address": {"MESSAGE": strings.Replace(accepted, "192.0.2.7", "host.example", 1)},
	} {
		if got, ok := parseLogin(encodeEntry(f), "b1"); ok {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// FuzzParseLogin: the text that a client chooses neither makes a login nor changes one.
func FuzzParseLogin(f *testing.F) {
	f.Add("x from 192.0.2.9 port 1 ssh2: ED25519 " + otherKey)
	f.Add("\n" + accepted)
	f.Fuzz(func(t *testing.T, text string) {
		if l, ok := parseLogin(encodeEntry(fields{"MESSAGE": "Invalid user " + text}), "b1"); ok {
			t.Errorf("as a user name: %+v", l)
		}
		if l, ok := parseLogin(encodeEntry(fields{"MESSAGE": accepted + " ID " + text}), "b1"); ok && (l.Key != ownKey || l.From.Port() != 4000) {
			t.Errorf("as the ID of a certificate: %+v", l)
		}
	})
}

func TestSelectOpener(t *testing.T) {
	s := Session{Began: time.Hour}
	own, earlier, later := Login{Monotonic: time.Hour - time.Second, Key: ownKey}, Login{Monotonic: time.Minute}, Login{Monotonic: 2 * time.Hour}
	if got, ok := selectOpener([]Login{earlier, own, later}, s); !ok || got != own {
		t.Errorf("with a reused PID: %+v", got)
	}
	for _, list := range [][]Login{{earlier, later}, {own, {Monotonic: time.Hour, Key: otherKey}}} {
		if got, ok := selectOpener(list, s); ok {
			t.Errorf("%+v of %+v", got, list)
		}
	}
}

func TestSelectLeader(t *testing.T) {
	reused, early := entry{Monotonic: 1e6, Leader: 1}, entry{Monotonic: 60e6 - 400, Leader: 2}
	if got := selectLeader([]entry{reused, early}, Session{Began: time.Minute}); got != 2 {
		t.Errorf("with an entry that is dated before its session: %d", got)
	}
	if got := selectLeader([]entry{reused}, Session{Began: time.Minute}); got != 0 {
		t.Errorf("with the entry of an earlier session: %d", got)
	}
}
