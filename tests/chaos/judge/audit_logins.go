package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Login is a real SSH login to root's account.
type Login struct {
	Period // from the start of the client until the first command ran
	Node   string
	Remote string // the client's address and port
	Key    string // the fingerprint
	Person string // the key's owner; empty for a candidate's key or an unmanaged one
}

func (l Login) String() string {
	return fmt.Sprintf("login to %s from %s with %s (person %q), %s", l.Node, l.Remote, l.Key, l.Person, l.Period)
}

// loginTally matches the lines of an answer with the logins of a ledger.
type loginTally struct {
	logins  []Login
	isShown []bool // for each login, whether a line or a count stands for it
	faults  []Fault

	// ifAbsent has for each login the rule that the answer breaks if it lacks the login, or "" if it breaks none.
	ifAbsent []string
}

func (t *loginTally) report(rule, text string, e AuditEvent) {
	t.faults = append(t.faults, Fault{Rule: rule, Text: text, Extract: []string{e.String()}})
}

func checkLogins(l *Ledger, s *Search) []Fault {
	logins := slices.DeleteFunc(slices.Clone(l.Logins), func(login Login) bool { return s.Person != "" && login.Person != s.Person })
	t := &loginTally{logins: logins, isShown: make([]bool, len(logins))}
	for _, login := range logins {
		t.ifAbsent = append(t.ifAbsent, login.judgeAbsence(l, s))
	}

	lines := slices.DeleteFunc(slices.Clone(s.Events), func(e AuditEvent) bool { return e.Act != "ssh_login" })
	slices.SortStableFunc(lines, func(a, b AuditEvent) int { return a.Time.Compare(b.Time) })
	for i, e := range lines {
		if slices.ContainsFunc(lines[:i], e.isSameLogin) {
			t.report(RuleOnce, "a login has two lines", e)
		} else {
			t.matchLine(e, l.isOwnKey(e.After["key"]))
		}
	}

	// A count stands only for logins that have no line, so all lines are matched first.
	for _, e := range lines {
		t.matchCount(e, l.isOwnKey(e.After["key"]))
	}
	return append(t.faults, t.findAbsent()...)
}

// judgeAbsence returns the rule that the answer breaks if it lacks the login, or "" if it breaks none.
func (l Login) judgeAbsence(ledger *Ledger, s *Search) string {
	found := s.findCover(l.Period, func(about AuditSubject) bool { return about.Kind == kindNode && about.Name == l.Node })
	return judgeAbsence(found, ledger.hasDisturbance(l.Period, func(d Disturbance) bool { return d.Node == l.Node && d.LosesLogins }))
}

// isOwnKey reports whether only the runner logs in with a key. Rolekey itself uses the candidates' keys,
// for example in verify, and those logins are not in the ledger.
func (l *Ledger) isOwnKey(key string) bool { return slices.Contains(l.OwnKeys, key) }

func (e AuditEvent) isSameLogin(o AuditEvent) bool {
	return e.Node == o.Node && e.Remote == o.Remote && e.Target == o.Target // the target names sshd's process
}

// matchLine marks the login that a line describes.
func (t *loginTally) matchLine(e AuditEvent, isOwnKey bool) {
	i := slices.IndexFunc(t.logins, func(l Login) bool { return l.Node == e.Node && l.Remote == e.Remote && l.includes(e.Time) })
	if i < 0 {
		if isOwnKey {
			t.report(RuleTrue, "no login has this node, client and time", e)
		}
		return
	}

	switch l := t.logins[i]; {
	case t.isShown[i]:
		t.report(RuleOnce, l.String()+" has two lines", e)
	case l.Key != e.After["key"] || l.Person != e.Person:
		t.report(RuleTrue, l.String()+" has another key or person", e)
	}
	t.isShown[i] = true
}

// matchCount marks the further logins that a line counts.
func (t *loginTally) matchCount(e AuditEvent, isOwnKey bool) {
	// A count does not say which logins of its period it lacks. It gets the benefit of the doubt, and first
	// stands for those that the answer must have.
	left := e.Count
	for _, isRequired := range []bool{true, false} {
		for i, l := range t.logins {
			if left > 0 && !t.isShown[i] && isRequired == (t.ifAbsent[i] != "") && e.mayCount(l) {
				t.isShown[i] = true
				left--
			}
		}
	}

	if left > 0 && isOwnKey {
		t.report(RuleOnce, fmt.Sprintf("a count is too high by %d", left), e)
	}
}

// mayCount reports whether the line's count may stand for a login. A count that does not give the time of its
// first login or the clients' addresses may stand for any earlier login with its key.
func (e AuditEvent) mayCount(l Login) bool {
	first, _ := time.Parse(time.RFC3339Nano, e.After["first"]) // the zero time leaves the period open
	from := e.After["from"]
	isFromListed := from == "" || slices.ContainsFunc(strings.Split(from, ","), func(address string) bool {
		return strings.HasPrefix(l.Remote, address+":")
	})
	return l.Node == e.Node && l.Key == e.After["key"] && l.overlaps(Period{first, e.Time}) && isFromListed
}

// findAbsent returns one fault for each node and rule, with the logins that the answer must not lack.
func (t *loginTally) findAbsent() (faults []Fault) {
	for i, login := range t.logins {
		rule := t.ifAbsent[i]
		if t.isShown[i] || rule == "" {
			continue
		}

		text := "the answer lacks logins to " + login.Node
		at := slices.IndexFunc(faults, func(f Fault) bool { return f.Rule == rule && f.Text == text })
		if at < 0 {
			at = len(faults)
			faults = append(faults, Fault{Rule: rule, Text: text})
		}
		faults[at].Extract = append(faults[at].Extract, login.String())
	}
	return faults
}
