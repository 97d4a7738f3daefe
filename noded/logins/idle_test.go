package logins

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/noded/system"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// office is a real sshd at which alice, bob and carol log in from one address.
type office struct {
	*sshdtest.Server
	t *testing.T
	s *Sessions
}

// newOffice needs root, for whom sshdtest gives each sshd a /tmp of its own.
func newOffice(t *testing.T, options string) *office {
	if os.Geteuid() != 0 {
		t.Skip("SKIP: only root can keep the files of other tests out of sshd's /tmp")
	}
	o := &office{Server: sshdtest.Start(t, sshdtest.OwnAddress(), options, "alice", "bob", "carol"), t: t}
	o.s = cleanerOf(t, o.Server)
	o.s.cfg.Record = filepath.Join(t.TempDir(), "logins.json")
	o.restart()
	return o
}

// restart replaces the Sessions, as a restart of noded does.
func (o *office) restart() { o.s = New(o.s.cfg) }

// login returns when sshd has written the file.
func (o *office) login(name string) *sshdtest.Client { return o.LoginUnpaused(officeAddr, name) }

// awaitTicks returns when the clocks can tell later logins from earlier ones.
func awaitTicks() { time.Sleep(2*startSlack + clockSlack) } // why-sleep: the time tells whose file is whose

func (o *office) people(names ...string) (list []sshkeys.Person) {
	for _, name := range names {
		list = append(list, sshkeys.Person{Name: name, Keys: []cluster.SSHKey{o.Public(name)}})
	}
	return list
}

// removeAlice returns when the cleanup passes are over.
func (o *office) removeAlice() {
	o.t.Helper()
	next := o.people("bob", "carol")
	o.s.cfg.Admits = func(context.Context) Access { return Access{People: next} }
	o.s.RevokePeople(o.people("alice", "bob", "carol"), next)
	o.s.RefusedFor(0)
	if err := o.s.EndAllRevoked(o.t.Context()); err != nil {
		o.t.Fatal(err)
	}
	o.s.mu.Lock()
	defer o.s.mu.Unlock()
	o.s.pending = revocation{}
}

func (o *office) fingerprint(name string) string { return sshkeys.Fingerprint(o.Public(name)) }

// find returns what the report says about a connection.
func (o *office) find(c *sshdtest.Client) rpc.SSHConnection {
	o.t.Helper()
	r := o.s.Report(o.t.Context())
	at := slices.IndexFunc(r.Connections, func(l rpc.SSHConnection) bool { return l.From.String() == c.LocalAddr().String() })
	if at < 0 || len(r.Problems) > 0 {
		o.t.Fatalf("the connection from %s is not in %+v", c.LocalAddr(), r)
	}
	return r.Connections[at]
}

// findFile returns the only file with a person's key.
func (o *office) findFile(name string) string {
	o.t.Helper()
	files := (&authDirCache{}).readAuthDir(filepath.Join(o.Dir, "tmp"))
	files = slices.DeleteFunc(files, func(f *authFile) bool { return !slices.ContainsFunc(f.keys, o.Public(name).Equal) })
	if len(files) != 1 {
		o.t.Fatalf("%d files have the key of %s", len(files), name)
	}
	return files[0].path
}

// killServer logs in and kills the sshd process that would remove the file.
func (o *office) killServer(name string) {
	c := o.login(name)
	if session, err := c.NewSession(); err == nil {
		_ = session.Run("kill -9 $PPID")
	}
	c.Close()
}

// loginTogether lets two people in while both their sshd processes run already.
func (o *office) loginTogether(first, second string) (a, b *sshdtest.Client) {
	held := heldSigner{o.Keys[first], make(chan struct{}), make(chan struct{})}
	done := make(chan error)
	go func() {
		var err error
		a, err = o.Connect(officeAddr, held.method())
		done <- err
	}()
	<-held.asked
	b = o.login(second)
	close(held.signs)
	if err := <-done; err != nil {
		o.t.Fatal(err)
	}
	a.Alive()
	o.recreateFile(first) // since OpenSSH 9.8 the processes of the channels would tell them apart
	o.recreateFile(second)
	return a, b
}

// recreateFile makes a person's file look as if sshd wrote it just now. It tries again if the
// machine has paused between creating and writing, because the file then looks changed.
func (o *office) recreateFile(name string) {
	path := o.findFile(name)
	text, err := os.ReadFile(path)
	for end := time.Now().Add(patience); err == nil && time.Now().Before(end); {
		if err = os.Remove(path); err == nil {
			write(o.t, path, text)
			if f, err := readAuthFile(path, 0); err == nil && f.intact {
				return
			}
		}
	}
	o.t.Fatal("no file looks like one of sshd:", err)
}

func expectEnded(t *testing.T, connections ...*sshdtest.Client) {
	t.Helper()
	for i, c := range connections {
		if !c.Dies() {
			t.Errorf("connection %d goes on", i)
		}
	}
}

func expectOpen(t *testing.T, connections ...*sshdtest.Client) {
	t.Helper()
	for i, c := range connections {
		if !c.Alive() {
			t.Errorf("connection %d was ended", i)
		}
	}
}

func isUnidentified(c rpc.SSHConnection) bool {
	return c.Key+c.Method+strings.Join(c.Possible, "") == ""
}

// TestG4IdlePeople: whoever keeps a connection without a session could start a new session
// on it after the removal. Such a connection ends, too, and those of colleagues stay.
func TestG4IdlePeople(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	early := o.login("carol")
	awaitTicks()
	idle, forwards, hides := o.login("alice"), o.login("alice"), o.login("alice")
	forwards.Forwards()
	hides.Runs("exec env -u SSH_USER_AUTH sh -c '" + wait + "'")
	busy := o.login("bob")
	busy.Runs(wait)
	awaitTicks()
	late := o.login("carol")
	o.removeAlice()
	expectEnded(t, idle, forwards, hides)
	expectOpen(t, early, busy, late)
	o.restart()
	for c, name := range map[*sshdtest.Client]string{early: "carol", busy: "bob", late: "carol"} {
		if got := o.find(c); got.Key != o.fingerprint(name) || time.Since(got.Since).Abs() > time.Minute || system.Proc.Title(got.PID) == "" {
			t.Errorf("%s is reported as %+v", name, got)
		}
	}
}

// TestG4SimultaneousLogins: if nothing tells two connections apart, both end. An earlier one stays.
func TestG4SimultaneousLogins(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	early := o.login("bob")
	awaitTicks()
	alice, carol := o.loginTogether("alice", "carol")
	o.removeAlice()
	expectEnded(t, alice, carol)
	expectOpen(t, early)
	o.restart()
	if got := o.find(early); got.Key != o.fingerprint("bob") {
		t.Errorf("the ended connections left their files behind: %+v", got)
	}
}

// TestG4LaterColleagues: doubt about later connections does not protect an earlier one.
func TestG4LaterColleagues(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	alice := o.login("alice")
	awaitTicks()
	bob, carol := o.loginTogether("bob", "carol")
	o.removeAlice()
	expectEnded(t, alice)
	expectOpen(t, bob, carol)
	want := slices.Sorted(slices.Values([]string{o.fingerprint("bob"), o.fingerprint("carol")}))
	if got := o.find(bob); got.Key != "" || !slices.Equal(got.Possible, want) {
		t.Errorf("bob is reported as %+v", got)
	}
}

// TestG4KilledColleague: a file that a killed sshd process left behind protects nobody.
func TestG4KilledColleague(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	alice := o.login("alice")
	o.killServer("bob")
	o.removeAlice()
	expectEnded(t, alice)
}

// TestG4DoubtAfterRefusal: a connection that began after the refusal cannot have the key.
func TestG4DoubtAfterRefusal(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	o.s.RevokePeople(o.people("alice"), nil)
	o.s.RefusedFor(0)
	awaitTicks()
	bob := o.login("bob")
	o.killServer("alice") // by a line that Rolekey did not write
	if err := o.s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectOpen(t, bob)
}

// TestG4HiddenFile: a connection whose file is gone or rewritten stays, and is reported as
// unidentified. It ends when its key turns up, also after a restart.
func TestG4HiddenFile(t *testing.T) {
	for name, hide := range map[string]func(o *office, path string){
		"deleted":    func(o *office, path string) { _ = os.Remove(path) },
		"emptied":    func(o *office, path string) { write(o.t, path, nil) },
		"a password": func(o *office, path string) { write(o.t, path, []byte("password\n")) },
		"a colleague's key": func(o *office, path string) {
			write(o.t, path, []byte("publickey "+o.Public("bob").Type+" "+keyText(o.Public("bob"))+"\n"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t, "ExposeAuthInfo yes")
			alice := o.login("alice")
			path := o.findFile("alice")
			text, _ := os.ReadFile(path)
			awaitTicks()
			hide(o, path)
			o.removeAlice()
			if got := o.find(alice); !isUnidentified(got) {
				t.Errorf("reported as %+v", got)
			}
			o.restart()
			write(t, path, text)
			if r := o.s.Report(t.Context()); len(r.Connections) != 0 {
				t.Errorf("reported: %+v", r)
			}
			expectEnded(t, alice)
		})
	}
}

// TestG4KeyGivenBack: an old doubt does not end the connection of a person who was added again.
func TestG4KeyGivenBack(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	alice := o.login("alice")
	path := o.findFile("alice")
	text, _ := os.ReadFile(path)
	_ = os.Remove(path)
	o.removeAlice()
	o.s.cfg.Admits = func(context.Context) Access { return Access{People: o.people("alice")} }
	write(t, path, text)
	o.find(alice)
	expectOpen(t, alice)
}

// TestG4IdentityIsRemembered: deleting the file does not help once noded has seen it.
func TestG4IdentityIsRemembered(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	alice := o.login("alice")
	o.find(alice)
	_ = os.Remove(o.findFile("alice"))
	o.removeAlice()
	expectEnded(t, alice)
}

func TestReportWithoutKeys(t *testing.T) {
	silent := newOffice(t, "ExposeAuthInfo no")
	alice := silent.login("alice")
	silent.removeAlice()
	if got := silent.find(alice); !isUnidentified(got) {
		t.Errorf("if sshd says nothing: %+v", got)
	}
	o := newOffice(t, "ExposeAuthInfo yes")
	if got := o.find(o.login("")); got.Method != "password" || got.Key != "" {
		t.Errorf("a password: %+v", got)
	}
}

// TestKilledLoginIsEndedOnce: on a busy machine, a cleanup pass can find the second process without the first.
func TestKilledLoginIsEndedOnce(t *testing.T) {
	const noPID = 1 << 30
	s := newOffice(t, "").s
	both := []system.Process{{ProcessID: system.ProcessID{PID: noPID}, Began: 1}, {ProcessID: system.ProcessID{PID: noPID + 1}, Began: 2}}
	s.endLogin(&login{serves: both}, nil, verdict{cause: byKey})
	rest := &login{serves: both[1:]}
	if s.forgetClosed([]*login{rest}); !s.isDying(rest) || len(s.ended) != 1 {
		t.Errorf("the rest counts as another login; killed: %v", s.ended)
	}
}
