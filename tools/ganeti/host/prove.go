package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/tools/ganeti"
)

const (
	// parallelLogins is the number of logins that one machine starts at a time.
	parallelLogins = 8
	// proof is the text that a test login must echo. If the key's authorized_keys line forces another
	// command, the login succeeds but does not print this text.
	proof = "rolekey-login-works"
)

// ProveLogins implements ganeti.Machine.
func (l *Local) ProveLogins(ctx context.Context, with ganeti.KeyOwner, to []ganeti.Node) (failures []ganeti.LoginFailure, err error) {
	if !slices.Contains([]ganeti.KeyOwner{ganeti.RolekeyKeys, ganeti.GanetiKeys, ganeti.SiteKeys, ganeti.AnyKeys}, with) {
		return nil, fmt.Errorf("prove logins: unknown kind of keys %.20q", with)
	}

	name, err := l.readName("cluster_name")
	if err != nil {
		return nil, err
	}

	for i, err := range task.Map(to, parallelLogins, func(n ganeti.Node) error { return l.proveLogin(ctx, name, with, n) }) {
		if err != nil {
			failures = append(failures, ganeti.LoginFailure{To: to[i].Name, Reason: err.Error(), UnknownHost: errors.As(err, new(hostKeyError))})
		}
	}
	return failures, context.Cause(ctx)
}

// proveLogin tests the SSH login to one node with one kind of key. It first asks "ssh -G" which
// settings Ganeti's login would use, and then logs in with the relevant settings but without the
// configuration files. The files must be bypassed because no command-line option can cancel an
// IdentityFile that they set.
func (l *Local) proveLogin(ctx context.Context, name cluster.Name, with ganeti.KeyOwner, to ganeti.Node) error {
	if err := to.Name.Check(); err != nil {
		return err
	}

	options := l.listGanetiOptions(name, to)
	destination := nameDestination(to)
	settings, err := evaluateConfig(ctx, slices.Concat(l.selectConfig(), options, destination)...)
	if err != nil {
		return err
	}

	keys, err := l.selectKeys(with, settings)
	if err != nil {
		return err
	}

	return checkLogin(ctx, slices.Concat(
		[]string{"-F", os.DevNull, explainOption, "-oIdentitiesOnly=yes", "-oPreferredAuthentications=publickey"}, options, sessionOptions,
		settings.listOptions("proxycommand", "bindinterface", "pubkeyauthentication", "pubkeyacceptedalgorithms"), keys, destination,
	))
}

// hostKeyError marks a login that failed because ssh rejected the server's host key.
type hostKeyError struct{ error }

func checkLogin(ctx context.Context, args []string) error {
	r, err := runProgram(ctx, "ssh", append(args, "echo "+proof)...)
	if isHostKeyRefused(r) {
		return hostKeyError{err}
	}
	if err == nil && !strings.Contains(r.Stdout, proof) {
		return errors.New("the login ran another command than the given one")
	}
	return err
}

func (l *Local) selectKeys(with ganeti.KeyOwner, s sshSettings) ([]string, error) {
	switch with {
	case ganeti.RolekeyKeys:
		return l.selectRolekeyKeys(s)
	case ganeti.SiteKeys:
		return l.selectSiteKeys(s)
	case ganeti.AnyKeys:
		others, _ := l.selectSiteKeys(s) // ignore the error: Rolekey's key may be the node's only key
		return append(l.listRolekeyOptions(s), others...), nil
	}
	return l.selectGanetiKeys(s)
}

// listRolekeyOptions returns the ssh options that offer Rolekey's key, or nil if the settings in s
// include no such key.
func (l *Local) listRolekeyOptions(s sshSettings) (args []string) {
	for _, file := range s["identityfile"] {
		if l.isRolekeyKey(file) {
			args = append(args, "-oIdentityFile="+quoteValue(file))
		}
	}
	if len(args) == 0 {
		return nil
	}

	agent := "none"
	if len(s["identityagent"]) > 0 {
		agent = quoteValue(s["identityagent"][0])
	}
	return slices.Concat(args, s.listOptions("hostname", "bindaddress"), []string{"-oIdentityAgent=" + agent})
}

func (l *Local) selectRolekeyKeys(s sshSettings) ([]string, error) {
	args := l.listRolekeyOptions(s)
	if len(args) == 0 {
		return nil, errors.New("root's ssh offers no key of Rolekey's to this node; see \"noded status\" and " + l.layout.SSHDropIn())
	}
	if !s.hasValue("hostkeyalgorithms", pinnedType) || len(s["knownhostscommand"]) == 0 {
		return nil, errors.New(notPinned)
	}
	return append(args, s.listOptions("hostkeyalgorithms", "knownhostscommand")...), nil
}

// selectSiteKeys returns the ssh options that offer all of root's keys except Rolekey's. As with
// selectGanetiKeys, the options still work after "rolekey ganeti release" has removed Rolekey's ssh
// settings.
func (l *Local) selectSiteKeys(s sshSettings) (args []string, err error) {
	for _, file := range l.listIdentityFiles(s) {
		args = append(args, "-oIdentityFile="+quotePath(file))
	}
	if len(args) == 0 {
		return nil, errors.New("root has no private key but Rolekey's")
	}
	return slices.Concat(args, s.listOptions("certificatefile"), []string{"-oIdentityAgent=none"}), nil
}

// selectGanetiKeys returns the ssh options for the Ganeti keys that ssh offers under the settings s. It
// leaves out the pinned host keys and the addresses that Rolekey configures, because "rolekey ganeti
// release" removes those.
func (l *Local) selectGanetiKeys(s sshSettings) ([]string, error) {
	offered := slices.DeleteFunc(slices.Clone(ganetiKeyFiles), func(name string) bool {
		return !s.hasValue("identityfile", l.inRootSSH(name)) && !s.hasValue("identityfile", "~/.ssh/"+name)
	})
	args := l.listIdentityOptions(offered)
	if len(args) == 0 {
		return nil, errors.New("root's ssh offers no key of Ganeti's to this node")
	}
	return append(args, "-oIdentityAgent=none"), nil
}
