package onmaster

import (
	"cmp"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/tools/internal/apiclient"
)

// electionPauses are the pauses between two searches for the master. Each costs a login.
var electionPauses = task.Backoff{First: 100 * time.Millisecond, Max: 2 * time.Second}

// Link finds the master and connects to it. It implements apiclient.Tunnel.
type Link struct {
	BatchMode     atomic.Bool // further logins ask for no password
	CountsVacancy atomic.Bool // the time that a candidate has been without a master counts as waiting

	life   context.Context // of all sessions
	cancel context.CancelFunc
	search func(context.Context) (net.Conn, error) // once; a *waitError means to try again

	mu       sync.Mutex // held during a search
	cluster  cluster.UUID
	from     cluster.NodeID
	sessions []*session
	key      string // of the last login to the master
	first    login  // the first of --via that has worked
}

// login says how ssh reaches a host.
type login struct {
	host    string
	account string   // any but root needs sudo
	route   []string // ssh's options and destination
}

func newLink() *Link {
	l := &Link{}
	l.life, l.cancel = context.WithCancel(context.Background())
	return l
}

// Dial connects to the master in office. It waits for an election for apiclient.ElectionLimit.
func (l *Link) Dial(context.Context) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	end := time.Now().Add(apiclient.ElectionLimit)
	for pause := electionPauses.First; ; pause = electionPauses.Next(pause) {
		conn, err := l.search(l.life)
		waiting, ok := err.(*waitError)
		switch {
		case !ok:
			return conn, err
		case time.Now().After(end), l.CountsVacancy.Load() && waiting.isOverdue():
			return nil, waiting.explain()
		case task.Pause(l.life, pause) != nil:
			return nil, l.life.Err()
		}
	}
}

// GetLoginKey returns the fingerprint of the key with which the link has logged in to the master, or "".
func (l *Link) GetLoginKey() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.key
}

// GetAccount returns the account of the first login of --via that has worked, or "".
func (l *Link) GetAccount() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first.account
}

// Close ends all sessions, and waits for them.
func (l *Link) Close() {
	l.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sessions {
		_ = s.Close() // it may be closed already
	}
	l.sessions = nil
}

// visit logs in to a host and returns its greeting. If it is the master, there is a connection, too.
// The first host that answers decides which cluster is meant, if that is not known.
func (l *Link) visit(ctx context.Context, to login) (greeting, net.Conn, error) {
	if l.BatchMode.Load() {
		to.route = append([]string{"-o", "BatchMode=yes"}, to.route...)
	}

	s, err := startSession(ctx, to.route, l.buildCommand(to.account))
	if err != nil {
		return greeting{}, nil, err
	}
	g, err := s.awaitGreeting(to)
	if err != nil {
		return g, nil, err
	}
	if err = l.checkGreeting(to.host, g); err != nil || !g.InOffice {
		_ = s.Close() // the relay has exited
		return g, nil, err
	}
	l.sessions = append(l.sessions, s)
	l.key = g.SessionKey
	return g, s, nil
}

func (l *Link) checkGreeting(host string, g greeting) error {
	if g.Problem != "" || g.Cluster.IsZero() {
		return cluster.Errorf(cluster.CodeUnavailable, "%s cannot tell who is the master: %.300s", host, g.Problem)
	}
	l.cluster = cmp.Or(l.cluster, g.Cluster)
	if g.Cluster != l.cluster {
		return cluster.Errorf(cluster.CodeNotMaster, "%s belongs to cluster %s, not to %s", host, g.Cluster, l.cluster)
	}
	return nil
}

// buildCommand returns the command for the remote shell. Only UUIDs vary in it.
func (l *Link) buildCommand(account string) string {
	command := "exec " + FormatAsRoot(account, "rolekey "+RelayCommand)
	if !l.cluster.IsZero() {
		command += " --cluster " + l.cluster.String()
	}
	if !l.from.IsZero() {
		command += " --from " + l.from.String()
	}
	return command
}

// waitError is the result of a search that may succeed after an election.
type waitError struct {
	unreached []error
	witness   greeting // its Vacancy, if any, is the cause
}

func (w *waitError) isOverdue() bool {
	return w.witness.Vacancy != nil && w.witness.Vacancy.Age >= apiclient.ElectionLimit
}

// Error implements error.
func (w *waitError) Error() string { return w.explain().Error() }

func (w *waitError) explain() error {
	if v := w.witness.Vacancy; v != nil {
		const format = "No master in office was reached. %s says: %.2000s"
		return cluster.Errorf(cluster.CodeNoQuorum, format, w.witness.Name, safetext.Line(v.Cause)).
			WithHint("%.1000s", safetext.Line(v.Hint))
	}

	text := "No master in office was reached within " + apiclient.ElectionLimit.String()
	for _, err := range w.unreached {
		text += ";\n" + err.Error()
	}
	return cluster.Errorf(cluster.CodeNoQuorum, "%s", text).
		WithHint("a majority of the voters must be up and unlocked to elect one, and its sshd must answer")
}

// isPassing reports whether the error of a visit may disappear by itself.
func isPassing(err error) bool { return cluster.CodeOf(err) == cluster.CodeUnavailable }
