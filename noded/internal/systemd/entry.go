package systemd

import (
	"encoding/json"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// Login is sshd's record that it has authenticated a client.
type Login struct {
	PID       int           // of the sshd process that logged it
	Monotonic time.Duration // when journald received it, by CLOCK_MONOTONIC
	Time      time.Time     // the same, by the wall clock
	Account   string
	From      netip.AddrPort // zero: the connection did not come by TCP
	Method    string         // the last one, if sshd requires several
	Key       string         // SHA256 fingerprint; empty for other methods, and with "FingerprintHash md5"
	Certified bool           // the client has shown Key in a certificate
}

// entry is a line of "journalctl --output=json". journald sets the fields that start with an
// underscore; the sender chooses the others.
type entry struct {
	Boot      string `json:"_BOOT_ID"`
	UID       string `json:"_UID"`
	PID       int    `json:"_PID,string"`
	Exe       string `json:"_EXE"`
	Transport string `json:"_TRANSPORT"`
	Monotonic int64  `json:"__MONOTONIC_TIMESTAMP,string"` // microseconds
	Realtime  int64  `json:"__REALTIME_TIMESTAMP,string"`
	Message   string `json:"MESSAGE"`
	Session   string `json:"SESSION_ID"`
	Leader    int    `json:"LEADER,string"`
}

// entryFields are those of entry that journalctl prints only on request.
const entryFields = "_UID,_PID,_EXE,_TRANSPORT,MESSAGE,SESSION_ID,LEADER"

// sshdPrograms are the programs that log an authentication. The second exists since OpenSSH 9.8.
var sshdPrograms = []string{"sshd", "sshd-session"}

// parseEntry returns an entry if root ran one of the programs to write it, during this boot.
func parseEntry(line []byte, boot string, programs []string) (e entry, ok bool) {
	if json.Unmarshal(line, &e) != nil { // also for a field that is binary, or has several values
		return entry{}, false
	}
	program := path.Base(strings.TrimSuffix(e.Exe, " (deleted)")) // an upgrade replaces the file
	return e, e.Boot == boot && e.UID == "0" && e.PID > 0 && slices.Contains(programs, program)
}

func (e entry) monotonic() time.Duration { return time.Duration(e.Monotonic) * time.Microsecond }

// Both patterns are anchored. A client chooses user names and the IDs of certificates, but its
// text never starts a message, and the ID follows the fingerprint.
var (
	acceptedMessage = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^Accepted ([a-z/-]{1,40}) for (\S+) from (\S+) port (\d+) ssh2(?:: (.*))?$`)
	})
	acceptedKey = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[A-Z0-9-]+ (SHA256:[A-Za-z0-9+/]{43})($| ID )`)
	})
)

// parseLogin returns the login that a line of journalctl records.
func parseLogin(line []byte, boot string) (Login, bool) {
	e, ok := parseEntry(line, boot, sshdPrograms)
	m := acceptedMessage().FindStringSubmatch(e.Message)
	if !ok || e.Transport != "syslog" || m == nil || isRelayed(e.Message) {
		return Login{}, false
	}
	from, ok := parseEndpoint(m[3], m[4])
	l := Login{PID: e.PID, Monotonic: e.monotonic(), Time: time.UnixMicro(e.Realtime), Account: m[2], From: from, Method: m[1]}
	if key := acceptedKey().FindStringSubmatch(m[5]); key != nil && l.Method == "publickey" {
		l.Key = key[1]
		l.Certified = key[2] != ""
	}
	return l, ok
}

// isRelayed reports whether sshd's monitor logged a message for its unprivileged child.
func isRelayed(message string) bool {
	return strings.HasSuffix(message, " [preauth]") || strings.HasSuffix(message, " [postauth]")
}

// parseEndpoint returns an address as the kernel lists connections: without zone or mapping.
func parseEndpoint(host, port string) (netip.AddrPort, bool) {
	if host == "UNKNOWN" {
		return netip.AddrPort{}, true
	}
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	at, err := netip.ParseAddrPort(host + ":" + port)
	return netip.AddrPortFrom(at.Addr().WithZone("").Unmap(), at.Port()), err == nil
}
