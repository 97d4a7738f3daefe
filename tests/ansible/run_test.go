package ansible

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	admissionString = regexp.MustCompile(`rk1\.[\w-]{20}`)
	recapLine       = regexp.MustCompile(`(?m)^(\w+)\.example\.com +: ok=\d+ +changed=(\d+) +unreachable=(\d+) +failed=(\d+)`)
)

// The groups of recapLine.
const (
	columnChanged = 2
	columnFailed  = 4
)

// run is the outcome of ansible-playbook. Its methods end the test if it is not as wanted.
type run struct {
	t      *testing.T
	args   string
	output string
	code   int
}

func (r run) fail(format string, args ...any) {
	r.t.Helper()
	r.t.Logf("ansible-playbook %s: exit code %d\n%s", r.args, r.code, r.output[max(0, len(r.output)-12000):])
	r.t.Fatalf(format, args...)
}

// listHosts returns the hosts for which a column of the recap is not 0.
func (r run) listHosts(column int) (hosts []string) {
	for _, line := range recapLine.FindAllStringSubmatch(r.output, -1) {
		if line[column] != "0" {
			hosts = append(hosts, line[1])
		}
	}
	return hosts
}

func (r run) wantSuccess() run {
	r.t.Helper()
	if r.code != 0 || !recapLine.MatchString(r.output) {
		r.fail("want success")
	}
	return r
}

func (r run) wantFailure() run {
	r.t.Helper()
	if r.code == 0 || len(r.listHosts(columnFailed)) == 0 {
		r.fail("want a failure")
	}
	return r
}

func (r run) wantFailed(hosts ...string) run {
	r.t.Helper()
	if got := r.listHosts(columnFailed); r.code == 0 || !slices.Equal(got, hosts) {
		r.fail("failed on %q, want %q", got, hosts)
	}
	return r
}

func (r run) wantChanged(hosts ...string) run {
	r.t.Helper()
	if got := r.listHosts(columnChanged); !slices.Equal(got, hosts) {
		r.fail("changed %q, want %q", got, hosts)
	}
	return r
}

// wantOutput looks for texts, in this order.
func (r run) wantOutput(texts ...string) run {
	r.t.Helper()
	rest, found := r.output, false
	for _, text := range texts {
		if _, rest, found = strings.Cut(rest, text); !found {
			r.fail("want %q in the output, in the order %q", text, texts)
		}
	}
	return r
}

// listChangedTasks returns the names of the tasks that report a change, in the words of a real run.
func (r run) listChangedTasks() (names []string) {
	for _, task := range strings.Split(r.output, "\nTASK [rolekey : ")[1:] {
		if name, _, _ := strings.Cut(task, "] *"); strings.Contains(task, "\nchanged: [") {
			names = append(names, strings.NewReplacer("Would run", "Run", "Would move", "Move").Replace(name))
		}
	}
	return names
}
