package host

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/sshkeys"
	"rolekey/tools/ganeti"
)

// SSHOptions says how other machines are reached. The zero value logs in with the keys of this machine.
type SSHOptions struct {
	Layout paths.Layout
	// Identity is the path of a person's private key, and Agent is the socket of a person's SSH agent.
	// If they are set, ssh offers their keys in addition to this machine's keys.
	Identity string
	Agent    string
}

// ganetiKeyFiles lists the file names that Ganeti may use for root's key. defaultKeyFiles lists all key
// files that ssh offers by default on a machine without Rolekey.
var (
	ganetiKeyFiles  = []string{"id_rsa", "id_ecdsa", "id_dsa"}
	defaultKeyFiles = sshkeys.ListMachineKeyFiles()
)

// sessionOptions are ssh options that override any settings in root's configuration that would alter
// the session or reuse an existing connection. They also enable keepalives, so that ssh gives up on a
// machine that has stopped.
var sessionOptions = []string{
	"-oLogLevel=ERROR", "-oControlPath=none", "-oRequestTTY=no", "-oRemoteCommand=none", "-oForwardAgent=no",
	"-oClearAllForwardings=yes", "-oServerAliveInterval=10", "-oServerAliveCountMax=6",
}

// explainOption raises the log level so that ssh reports why negotiation with sshd failed. It must
// precede sessionOptions, which also sets LogLevel, because ssh uses the first value.
const explainOption = "-oLogLevel=INFO"

// unpinnedOptions are ssh options that disable the pinned host keys, so that ssh verifies hosts against
// Ganeti's known_hosts.
var unpinnedOptions = []string{"-oHostKeyAlgorithms=+" + pinnedType, "-oKnownHostsCommand=none"}

// ListSSHArgs returns the options and the destination with which ssh reaches a node as Ganeti does.
// They make ssh offer both Ganeti's key and Rolekey's, so they work at every stage of "rolekey ganeti
// adopt" and "rolekey ganeti release".
func ListSSHArgs(name cluster.Name, node ganeti.Node, opts SSHOptions) []string {
	l := &Local{layout: opts.Layout}
	return slices.Concat(
		l.selectConfig(), l.listGanetiOptions(name, node), sessionOptions, l.listPinOptions(node.Name),
		opts.listPersonOptions(), l.listIdentityOptions(defaultKeyFiles), nameDestination(node),
	)
}

// listGanetiOptions returns the ssh options that Ganeti itself uses (its SshRunner class in batch
// mode), except -q.
func (l *Local) listGanetiOptions(name cluster.Name, node ganeti.Node) []string {
	args := []string{
		"-oEscapeChar=none", "-oHashKnownHosts=no", "-oGlobalKnownHostsFile=" + quoteValue(l.inGaneti(knownHostsFile)),
		"-oUserKnownHostsFile=/dev/null", "-oCheckHostIp=no", "-oConnectTimeout=10", "-oHostKeyAlias=" + string(name),
		"-oBatchMode=yes", "-oStrictHostKeyChecking=yes",
	}
	if node.SSHPort != 0 {
		args = append(args, fmt.Sprintf("-oPort=%d", node.SSHPort))
	}
	if node.Address.Is6() {
		return append(args, "-6")
	}
	return append(args, "-4")
}

// listPinOptions returns ssh options that accept the given node's own host key, as listed in the
// roster. The options work even if the ssh_config file with the pinned host keys is missing or
// outdated. That matters for a node that lacks Ganeti's shared host key.
//
// The result is nil unless Rolekey has taken over root's SSH keys on this machine (cluster.GanetiFull).
func (l *Local) listPinOptions(node cluster.Name) []string {
	if l.ReadInstalled() != cluster.GanetiFull {
		return nil
	}
	pins, _ := l.listPins() // on error, ssh falls back to its configuration files
	for _, p := range pins {
		if p.node == node && len(p.keys) > 0 {
			return []string{"-oHostKeyAlgorithms=" + pinnedType, "-oKnownHostsCommand=" + p.renderCommand()}
		}
	}
	return nil
}

func (o SSHOptions) listPersonOptions() (args []string) {
	if o.Identity != "" {
		args = append(args, "-oIdentityFile="+quotePath(o.Identity))
	}
	if o.Agent != "" {
		args = append(args, "-oIdentityAgent="+quotePath(o.Agent), "-oIdentitiesOnly=no")
	}
	return args
}

func (l *Local) listIdentityOptions(names []string) (args []string) {
	for _, name := range names {
		if path := l.inRootSSH(name); atomicfile.Exists(path) {
			args = append(args, "-oIdentityFile="+quotePath(path))
		}
	}
	return args
}

func nameDestination(node ganeti.Node) []string {
	return []string{findAccount() + "@" + string(node.Name)}
}

func (l *Local) selectConfig() []string {
	if l.layout.Root == "" {
		return nil
	}
	return []string{"-F", l.layout.In(clientConfigFile)}
}

var valueEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// quoteValue quotes text so that it is a single argument in ssh_config syntax.
func quoteValue(text string) string { return `"` + valueEscapes.Replace(text) + `"` }

// quotePath makes path absolute and quotes it for an ssh option that expands % tokens, such as
// IdentityFile.
func quotePath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	return quoteValue(strings.ReplaceAll(path, "%", "%%"))
}

// sshSettings is ssh's effective configuration, as printed by "ssh -G". It maps lower-case keywords to
// their values.
type sshSettings map[string][]string

// evaluateConfig runs "ssh -G" with args and returns the settings that ssh would use. No connection is
// made.
func evaluateConfig(ctx context.Context, args ...string) (sshSettings, error) {
	r, err := runProgram(ctx, "ssh", append([]string{"-G"}, args...)...)
	settings := sshSettings{}
	for line := range strings.Lines(r.Stdout) {
		keyword, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		settings[keyword] = append(settings[keyword], value)
	}
	return settings, err
}

func (s sshSettings) hasValue(keyword, value string) bool { return slices.Contains(s[keyword], value) }

// listOptions returns the -o options that reproduce the values in s of the given keywords.
func (s sshSettings) listOptions(keywords ...string) (args []string) {
	for _, keyword := range keywords {
		for _, value := range s[keyword] {
			args = append(args, "-o"+keyword+"="+value)
		}
	}
	return args
}
