package client

import (
	"cmp"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
)

// electionBackoff defines the growing delay between attempts to find the master during an election. Each
// attempt costs an SSH login.
var electionBackoff = task.Backoff{First: 100 * time.Millisecond, Max: 2 * time.Second}

// Link finds the master and connects to it. It implements Tunnel.
type Link struct {
	// BatchMode makes subsequent SSH logins fail rather than prompt for a password.
	BatchMode atomic.Bool

	// CountsVacancy makes Dial stop waiting for an election as soon as a candidate reports that it has
	// already had no master for ElectionLimit.
	CountsVacancy atomic.Bool

	besideGaneti atomic.Bool // the master has said that its cluster has adopted a Ganeti cluster

	sessionCtx context.Context // context of all SSH sessions; canceled by Close
	cancel     context.CancelFunc
	search     func(context.Context) (net.Conn, error) // one attempt to reach the master; *waitError means retry
	mayPrompt  bool                                    // see MayPrompt

	mu       sync.Mutex // guards the fields below; held while Dial searches for the master
	cluster  cluster.UUID
	from     cluster.NodeID
	sessions []*session
	key      string       // fingerprint of the SSH key used for the last login to the master
	master   cluster.Name // the node of that login
	first    login        // the first successful login to a --via host
}

// login holds the parameters for an SSH login to one host.
type login struct {
	host    string
	account string   // the remote user; any user other than root needs sudo
	route   []string // ssh's options and destination

	isPersonal bool // the login is the user's own (--via), and may need a second factor
	mayPrompt  bool // see Link.MayPrompt
	isBatch    bool // see Link.BatchMode
}

func newLink() *Link {
	l := &Link{}
	l.sessionCtx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Dial connects to the current master. If there is none, it waits up to ElectionLimit for one
// to be elected.
func (l *Link) Dial(context.Context) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	end := time.Now().Add(ElectionLimit)
	for pause := electionBackoff.First; ; pause = electionBackoff.Next(pause) {
		conn, err := l.search(l.sessionCtx)
		if pause == electionBackoff.First && l.mayPrompt {
			// The user may have spent the whole limit at ssh's prompts, so count it from the first answer.
			end = time.Now().Add(ElectionLimit)
		}

		waiting, ok := err.(*waitError)
		switch {
		case !ok:
			return conn, err
		case time.Now().After(end), l.CountsVacancy.Load() && waiting.isOverdue():
			return nil, waiting.explain()
		case task.Pause(l.sessionCtx, pause, nil) != nil:
			return nil, l.sessionCtx.Err()
		}
	}
}

// MayPrompt reports whether ssh may prompt the user at a login. That is so with --via, if there is a
// terminal. BatchMode does not rule out prompts, because it applies neither to a jump host nor to the
// touch of a security key.
func (l *Link) MayPrompt() bool { return l.mayPrompt }

// GetLoginKey returns the fingerprint of the key with which the link has logged in to the master, or "".
func (l *Link) GetLoginKey() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.key
}

// GetMaster returns the name of the master that the link has last logged in to, or "".
func (l *Link) GetMaster() cluster.Name {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.master
}

// IsBesideGaneti reports whether the link has reached a master that runs beside Ganeti.
func (l *Link) IsBesideGaneti() bool { return l.besideGaneti.Load() }

// GetAccount returns the SSH user name of the first successful login to a --via host, or "" if there
// has been none.
func (l *Link) GetAccount() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first.account
}

// Close terminates all of the link's ssh processes and waits for them to exit.
func (l *Link) Close() {
	l.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sessions {
		_ = s.Close() // the session may already be closed
	}
	l.sessions = nil
}

// visit logs in to a host and returns its greeting, which identifies the node and its master. If the
// host is the master, visit also returns a connection to its masterd. If l.cluster is not set yet, it
// is set to the cluster of the first host that answers.
func (l *Link) visit(ctx context.Context, to login) (greeting, net.Conn, error) {
	to.isBatch = l.BatchMode.Load()
	s, err := startSession(ctx, to, l.buildCommand(to.account))
	if err != nil {
		return greeting{}, nil, err
	}
	g, err := s.awaitGreeting(to)
	if err != nil {
		return g, nil, err
	}
	if err = l.checkGreeting(to.host, g); err != nil || !g.IsMaster {
		_ = s.Close() // on a node that is not the master, the remote command has already exited
		return g, nil, err
	}
	l.sessions = append(l.sessions, s)
	l.key = g.SessionKey
	l.master = g.Name
	l.besideGaneti.Store(g.BesideGaneti)
	if to.isPersonal {
		return g, watchedConn{s, &s.prompts.heartbeats}, nil
	}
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

// buildCommand returns the shell command that starts "rolekey dial-stdio" as root on the remote host.
// It needs no quoting, because the only values inserted are UUIDs.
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

// waitError means that no master was found, but that another attempt may succeed after an election.
type waitError struct {
	unreached []error
	witness   greeting // a candidate's answer; its Vacancy, if set, explains why there is no master
}

func (w *waitError) isOverdue() bool {
	return w.witness.Vacancy != nil && w.witness.Vacancy.Age >= ElectionLimit
}

// Error implements error.
func (w *waitError) Error() string { return w.explain().Error() }

func (w *waitError) explain() error {
	if v := w.witness.Vacancy; v != nil {
		const format = "No master in office was reached. %s says: %.2000s"
		return cluster.Errorf(cluster.CodeNoQuorum, format, w.witness.Name, safetext.Line(v.Cause)).
			WithHint("%.1000s", safetext.Line(v.Hint))
	}

	text := "No master in office was reached within " + ElectionLimit.String()
	for _, err := range w.unreached {
		text += ";\n" + err.Error()
	}
	return cluster.Errorf(cluster.CodeNoQuorum, "%s", text).
		WithHint("a majority of the voters must be up and unlocked to elect one, and its sshd must answer; " +
			"unlock a voter only " + finding.IfNotStolen)
}

// isTemporary reports whether err, an error from Link.visit, may be temporary.
func isTemporary(err error) bool { return cluster.CodeOf(err) == cluster.CodeUnavailable }
