package logins

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/audit"
	"rolekey/noded/system"
	"rolekey/sshkeys"
)

// placeLogin gives a login the address 192.0.2.2, and a process ID that Linux never assigns.
func placeLogin(l login, began time.Duration) *login {
	l.conn.Remote = netip.MustParseAddrPort("192.0.2.2:4000")
	l.serves = []system.Process{{ProcessID: system.ProcessID{PID: 1 << 30}, Began: began}}
	return &l
}

func TestG4VerdictAwaitsKey(t *testing.T) {
	const now, ms = time.Hour, time.Millisecond
	for name, c := range map[string]struct {
		login         login
		why           cause
		people, empty bool
		age, refused  time.Duration // both count back from now
		want          bool
	}{
		"revoked address":         {why: byAddress, want: true},
		"nothing revoked":         {why: byPossibleKey, empty: true},
		"revoked key":             {why: byKey},
		"other address":           {},
		"may be a person":         {people: true, age: personGrace.age, want: true},
		"too old for a person":    {people: true, age: personGrace.age + ms},
		"identified":              {login: login{id: identity{certainty: exact}}, people: true},
		"too old for an address":  {why: byAddress, people: true, age: nodeGrace.age + ms},
		"too old for a node":      {why: byPossibleKey, age: nodeGrace.age + ms},
		"has a file":              {login: login{auth: authInfo{files: []string{"a"}}}, why: byAddress},
		"logged with a key":       {login: login{logged: &system.Login{Key: "a"}}, why: byAddress},
		"logged without a key":    {login: login{logged: &system.Login{}}, why: byAddress, want: true},
		"began at the refusal":    {why: byAddress, age: ms, refused: ms, want: true},
		"began after the refusal": {why: byAddress, refused: ms},
		"refused long ago":        {why: byAddress, age: nodeGrace.age, refused: nodeGrace.after},
	} {
		r := revocation{people: c.people}
		if !c.empty {
			r.From = prefixes("192.0.2.2")
		}
		if c.refused > 0 {
			r.refused = now - c.refused
		}

		if got := r.shouldAwaitKey(placeLogin(c.login, now-c.age), c.why, now); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestG4VerdictOfSweep(t *testing.T) {
	key := ct.SSHKey("ssh", 1)
	prints := []string{sshkeys.Fingerprint(key)}
	began := system.SinceBoot() + time.Hour // so that the login is new, however slow the test is
	address, keys := prefixes("192.0.2.2"), []string{keyText(key)}
	has, mayHave, other := login{id: identity{exact, prints, ""}}, login{id: identity{narrowed, prints, ""}}, identity{certainty: exact}
	type outcome struct {
		found            int
		ended, uncertain bool
	}
	ends, uncertain := outcome{found: 1, ended: true}, outcome{uncertain: true}

	for name, c := range map[string]struct {
		login                    login
		revoked                  revocation
		tells, journal, outlived bool
		allowedFrom              string
		want                     outcome
	}{
		"nothing revoked":                 {login: has},
		"key":                             {login: has, revoked: revocation{Keys: keys}, want: ends},
		"key, nothing awaited":            {login: has, revoked: revocation{Keys: keys}, tells: true, want: ends},
		"key, after the refusal":          {login: has, revoked: revocation{Keys: keys, refused: 1}, want: ends},
		"possible key":                    {login: mayHave, revoked: revocation{Keys: keys, refused: began}, want: ends},
		"possible key, after the refusal": {login: mayHave, revoked: revocation{Keys: keys, refused: 1}},
		"possible key, journaled":         {login: login{id: mayHave.id, journaled: true}, revoked: revocation{Keys: keys}, want: uncertain},
		"address":                         {revoked: revocation{From: address}, want: ends},
		"address, after the refusal":      {revoked: revocation{From: address, refused: 1}},
		"address, accepted key":           {login: has, revoked: revocation{From: address}, allowedFrom: "192.0.2.2"},
		"address, key awaited":            {revoked: revocation{From: address}, tells: true, want: outcome{found: 1}},
		"person's key awaited":            {revoked: revocation{Keys: keys, people: true}, tells: true, want: outcome{found: 1, uncertain: true}},
		"other key":                       {login: login{id: other}, revoked: revocation{Keys: keys}},
		"other key, not logged yet":       {login: login{id: other}, revoked: revocation{Keys: keys}, journal: true, want: uncertain},
		"other key, logged":               {login: login{id: other, logged: &system.Login{}}, revoked: revocation{Keys: keys}, journal: true},
		"earlier revocation":              {login: has, outlived: true, want: outcome{1, true, true}},
		"key given back":                  {login: has, outlived: true, allowedFrom: "192.0.2.2", want: uncertain},
		"key given back elsewhere":        {login: has, outlived: true, allowedFrom: "192.0.2.3", want: outcome{1, true, true}},
	} {
		s, l := newCleaner(t, nil), placeLogin(c.login, began)
		s.proc = system.ProcDir(t.TempDir())
		l.auth.own = &authFile{path: filepath.Join(t.TempDir(), "sshauth")}
		write(t, l.auth.own.path, nil)
		if c.journal {
			s.cfg.Journal = struct{ Journal }{}
		}
		if c.outlived {
			s.record.addPossibleKeys(l.name(), owners{prints[0]: ""})
		}
		if c.allowedFrom != "" {
			s.cfg.Admits = func(context.Context) Access {
				return Access{People: []sshkeys.Person{{Keys: []cluster.SSHKey{key}, From: prefixes(c.allowedFrom)}}}
			}
		}

		const dying = 10
		found := s.endRevoked(t.Context(), c.revoked, snapshot{sshd: SSHD{Tells: c.tells}, logins: []*login{l}, dying: dying})
		if got := (outcome{found - dying, s.isDying(l), s.record.hasPossibleKeys()}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
		if got := atomicfile.Missing(l.auth.own.path); got != c.want.ended {
			t.Errorf("%s: file removed: got %t, want %t", name, got, c.want.ended)
		}
		if got := s.watchUntil.Load() != 0; got != c.want.uncertain {
			t.Errorf("%s: further sweeps: got %t, want %t", name, got, c.want.uncertain)
		}
	}
}

func TestG4VerdictTrustsOnlyEvidence(t *testing.T) {
	good, node := []cluster.SSHKey{ct.SSHKey("ssh", 1)}, []cluster.SSHKey{ct.SSHKey("ssh", 2)}
	now := Access{Foreign: good, Ours: []sshkeys.Authorized{{Keys: node, From: prefixes("192.0.2.3")}}}
	goods, nodes, unknown := listFingerprints(good), listFingerprints(node), []string{"unknown"}
	file, id := authInfo{trusted: true, keys: good, own: &authFile{}}, identity{exact, goods, ""}

	for name, c := range map[string]struct {
		login login
		want  bool
	}{
		"nothing known":            {login{}, false},
		"logged":                   {login{known: knownLogin{Logged: true, Keys: goods}}, true},
		"unknown key, good file":   {login{known: knownLogin{Logged: true, Keys: unknown}, auth: file, id: id}, false},
		"certificate":              {login{known: knownLogin{Logged: true, Keys: unknown, Certified: unknown[0]}}, true},
		"certified key of a node":  {login{known: knownLogin{Logged: true, Keys: nodes, Certified: nodes[0]}}, false},
		"trusted file":             {login{auth: file}, true},
		"untrusted file":           {login{auth: authInfo{keys: good, own: file.own, files: []string{"a"}}, id: id}, false},
		"file against the journal": {login{auth: file, logged: &system.Login{Key: unknown[0]}}, false},
		"idle":                     {login{id: id}, true},
		"idle, guessed":            {login{id: id, guessed: true}, false},
		"idle, unknown method":     {login{id: identity{certainty: exact}}, false},
		"idle, password":           {login{id: identity{certainty: exact}, auth: authInfo{assigned: &authFile{plain: true}}}, true},
	} {
		if got := placeLogin(c.login, 0).isStillAccepted(now); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestVerdictKeepsFilesOfOthers(t *testing.T) {
	for name, c := range map[string]struct{ shared, complete, assigned, removed bool }{
		"nobody else may have it": {removed: true},
		"uncertain":               {shared: true, assigned: true},
		"assigned to another":     {shared: true, complete: true},
		"interchangeable":         {shared: true, complete: true, assigned: true, removed: true},
	} {
		f := &authFile{path: filepath.Join(t.TempDir(), "sshauth"), intact: true}
		write(t, f.path, nil)
		ending, other := &login{auth: authInfo{possible: []*authFile{f}, complete: c.complete}}, &login{}
		if c.shared {
			other.auth.possible = ending.auth.possible
		}
		if c.assigned {
			ending.auth.assigned = f
		}

		removeFiles(snapshot{logins: []*login{ending}, others: []*login{other}}, map[*login]verdict{ending: {}})
		if got := atomicfile.Missing(f.path); got != c.removed {
			t.Errorf("%s: removed: got %t, want %t", name, got, c.removed)
		}
	}
}

// TestG4VerdictStopsProcessesFirst: a stopped sshd cannot start a process that would keep the connection.
func TestG4VerdictStopsProcessesFirst(t *testing.T) {
	cat := exec.Command("cat")
	in, err := cat.StdinPipe()
	if err := errors.Join(err, cat.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(cat.Process.Kill(), cat.Wait()) })

	l := &login{serves: []system.Process{system.Proc.Describe(system.ProcessID{PID: cat.Process.Pid})}}
	newCleaner(t, nil).suspendLogins(snapshot{}, map[*login]verdict{l: {}})
	_ = in.Close() // cat exits unless it is stopped

	var status syscall.WaitStatus
	if _, err := syscall.Wait4(cat.Process.Pid, &status, syscall.WUNTRACED, nil); err != nil || !status.Stopped() {
		t.Errorf("got status %#x and %v, want a stopped process", status, err)
	}
}

func TestVerdictIsCounted(t *testing.T) {
	node := sshkeys.Authorized{Node: ct.NodeID(2), From: prefixes("192.0.2.2")}
	for name, c := range map[string]struct {
		why    verdict
		logged *system.Login
		want   map[string]int
	}{
		"key":        {verdict{cause: byKey, key: "a"}, &system.Login{}, map[string]int{"a": 1}},
		"address":    {verdict{cause: byAddress}, &system.Login{}, map[string]int{node.Node.String(): 1}},
		"unfinished": {verdict{cause: byAddress}, nil, nil},
	} {
		s := newCleaner(t, nil)
		s.Revoke([]sshkeys.Authorized{node}, nil)

		s.endLogin(placeLogin(login{logged: c.logged}, time.Hour), nil, c.why)
		if !maps.Equal(s.endedByKey, c.want) || len(s.hangups.from) != 1 {
			t.Errorf("%s: got %v and %d hangups, want %v and one", name, s.endedByKey, len(s.hangups.from), c.want)
		}
	}
}

func TestVerdictIsAudited(t *testing.T) {
	for want, why := range map[string]verdict{
		`"person":"bob"`:          {byKey, "a", "bob"},
		`"possible_person":"bob"`: {byPossibleKey, "a", "bob"},
		`"op":"address"`:          {cause: byAddress},
	} {
		s := newCleaner(t, nil)
		s.proc = system.ProcDir(t.TempDir())
		path := filepath.Join(t.TempDir(), "audit.log")
		s.cfg.Audit = audit.New(audit.Config{Path: path, Daemon: "noded", Now: time.Now})

		stop := s.cfg.Audit.Start(t.Context(), "test")
		s.endLogin(placeLogin(login{}, time.Hour), nil, why)
		stop()

		text, err := os.ReadFile(path)
		if got := string(text); strings.Count(got, string(audit.SessionsEnded)) != 1 || !strings.Contains(got, want) {
			t.Errorf("%s: got %s (%v), want one ended session with %s", why.cause, got, err, want)
		}
	}
}
