package check

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/safetext"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// SSH describes sshd and the keys that it must accept, as input for the checks.
type SSH struct {
	Server       *sshd.Server
	ConfigFile   string     // path of sshd_config
	NamedKeyFile bool       // noded.toml explicitly sets the authorized keys file
	Address      netip.Addr // this machine's address; zero if unknown
	ListedPort   uint16     // this node's SSH port in the roster; zero if there is no roster
	// Keys are placeholders for the candidates' SSH keys, used when there is no map yet. Only their
	// Type needs to be set.
	Keys      []cluster.SSHKey
	People    []sshkeys.Person
	AsksNoded bool // sshd queries noded for keys, so it needs no key file
	NoReach   bool // nodes do not log in to each other, and noded does not configure ssh
	// CheckSessions returns an error if sshd will not report which key authenticated each session.
	CheckSessions func(context.Context) error
	// ListLinkedBlocks examines the key files that sshd reads through a symlink, and returns those with
	// the cluster's keys. The field is nil if the machine is not in a cluster.
	ListLinkedBlocks func(*sshd.Settings) []string
}

// checkSSHD checks that sshd listens, reads the key file, and accepts the keys of nodes and people.
func checkSSHD(ctx context.Context, m *Machine, r *result) {
	if !checkAccount(m, r) {
		return
	}

	set, err := m.SSH.Server.Current(ctx)
	if err != nil {
		r.addFinding(rpc.CheckError, err.Error(), silenceRemedies)
		return
	}
	if problem := m.SSH.Server.Problem(); problem != "" {
		r.addFinding(rpc.CheckError, problem, silenceRemedies)
		return
	}
	if !set.Told() {
		r.addUnchecked("sshd does not tell its configuration, so noded goes by [ssh] in noded.toml")
		return
	}

	checkListening(ctx, m, set, r)
	if len(set.HostKeys) == 0 && !m.SSH.NoReach {
		r.addFinding(rpc.CheckError, "sshd has no host key that Rolekey can use", runHere("ssh-keygen -A", m.restartSSHD()))
	}

	refusals := set.ListFaults(m.SSH.AsksNoded)
	if len(m.SSH.Keys) > 0 {
		// No candidates are known yet, so evaluate a login from this machine's own address instead.
		own, err := m.SSH.Server.ListLoginFaults(ctx, m.SSH.Address, m.SSH.Keys)
		if err != nil {
			r.addUnchecked("%v", err)
		}
		refusals = append(refusals, own...)
	}
	if len(refusals) == 0 && m.isMember() {
		if refusals, err = m.listPeopleFaults(ctx, set); err != nil {
			r.addUnchecked("%v", err)
		}
	}
	for _, why := range refusals {
		r.addFinding(rpc.CheckError, why.Text, m.adviseOnRefusal(ctx, set.Account, why))
	}

	r.addNotes(set.ListNotes()...)
	checkPeople(ctx, m, r)
}

// checkAccount checks that the SSH account that noded manages is the one configured in noded.toml. It
// returns false if noded has no usable account at all.
func checkAccount(m *Machine, r *result) bool {
	a, err := m.SSH.Server.Account()
	for _, f := range m.SSH.Server.ListAccountFaults() {
		r.addFinding(rpc.CheckError, f.Text, m.adviseOnAccount(a.Name))
	}
	return err == nil
}

// adviseOnAccount returns a remedy that sets the SSH user in noded.toml. The parameter name is the
// account that noded is currently managing.
func (m *Machine) adviseOnAccount(name string) remedies {
	path := m.Paths.NodedConfig()
	text, _ := os.ReadFile(path) // if the file is missing, the suggested command creates it
	setting := fmt.Sprintf("user = %q", name)
	lines := strings.Split(string(text), "\n")

	_, err := user.Lookup(name)
	switch {
	case err != nil:
	case slices.Contains(lines, "[ssh]"):
		script := safetext.QuoteWord(`/^\s*user\s*=/d;/^\[ssh\]$/a ` + setting)
		return runHere("sed -i --follow-symlinks "+script+" "+safetext.QuoteWord(path), restartNoded).addCondition("to keep " + name)
	case !slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(strings.TrimLeft(l, "[ \t\"'"), "ssh") }):
		return runHere(appendLines(path, "", "[ssh]", setting), restartNoded).addCondition("to keep " + name)
	}

	return giveAdvice("set user in [ssh] of " + path + " to an account in /etc/passwd").addStep(restartNoded)
}

var silenceRemedies = giveAdvice("install openssh-server, and correct what sshd -t reports. If sshd is not /usr/sbin/sshd, set sshd in [ssh] of noded.toml")

// checkPeople checks that sshd's configuration allows the administrators' keys.
func checkPeople(ctx context.Context, m *Machine, r *result) {
	for _, p := range m.SSH.People {
		refusals, err := m.judgeKeys(ctx, p.Keys)
		if err != nil {
			r.addUnchecked("the keys of administrators: %v", err)
			return
		}
		for _, why := range refusals {
			r.addFinding(rpc.CheckError, fmt.Sprintf("a key of administrator %s does not work: %s", p.Name, why),
				runOnMaster("gnt-cluster admin modify "+safetext.QuoteWord(p.Name)+" --add-ssh-key FILE --remove-ssh-key FINGERPRINT").
					addCondition("on the master, with a key that this sshd accepts"), p.Name)
		}
	}
}

// judgeKeys returns the reasons why sshd would refuse these particular keys. It omits reasons that
// apply to every key.
func (m *Machine) judgeKeys(ctx context.Context, keys []cluster.SSHKey) ([]string, error) {
	always, err := m.SSH.Server.JudgeLogin(ctx, m.SSH.Address, nil)
	if err != nil {
		return nil, err
	}
	refusals, err := m.SSH.Server.JudgeLogin(ctx, m.SSH.Address, keys)
	return slices.DeleteFunc(refusals, func(why string) bool { return slices.Contains(always, why) }), err
}

// checkSessions checks that sshd reports which key authenticated each session. Without that, noded
// cannot close the sessions of a person who loses access.
func checkSessions(ctx context.Context, m *Machine, r *result) {
	set, err := m.SSH.Server.Current(ctx)
	if err != nil || !set.Told() || m.SSH.Server.Problem() != "" {
		r.addUnchecked("sshd does not tell its configuration")
		return
	}
	if err := m.SSH.CheckSessions(ctx); fault.HasCode(err, fault.JournalOnly) {
		r.addNotes(err.Error())
	} else if err != nil {
		cause, _ := errors.AsType[fault.Fault](err)
		r.addFinding(rpc.CheckError, "noded cannot end the sessions of people who lose their access: "+err.Error(), m.adviseOnRefusal(ctx, set.Account, cause))
	}
}
