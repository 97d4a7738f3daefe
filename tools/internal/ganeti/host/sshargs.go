package host

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/machinekey"
	"rolekey/internal/paths"
	"rolekey/tools/internal/ganeti"
)

// SSHOptions says how other machines are reached. The zero value logs in with the keys of this machine.
type SSHOptions struct {
	Layout paths.Layout
	// Identity is the file of a person's private key, and Agent the socket of a person's agent. Their
	// keys are offered beside the keys of this machine.
	Identity string
	Agent    string
}

// ganetiKeyFiles are the names that Ganeti gives to root's key, and defaultKeyFiles all that Ganeti's ssh
// offers on a machine without Rolekey.
var (
	ganetiKeyFiles  = []string{"id_rsa", "id_ecdsa", "id_dsa"}
	defaultKeyFiles = machinekey.ListDefaultFiles()
)

// sessionOptions keep root's own configuration from changing a session or from reusing another one, and
// end a connection to a machine that has stopped.
var sessionOptions = []string{
	"-oLogLevel=ERROR", "-oControlPath=none", "-oRequestTTY=no", "-oRemoteCommand=none", "-oForwardAgent=no",
	"-oClearAllForwardings=yes", "-oServerAliveInterval=10", "-oServerAliveCountMax=6",
}

// explainOption makes ssh say why it could not agree with sshd. It must come before sessionOptions.
const explainOption = "-oLogLevel=INFO"

// unpinnedOptions override the pins, so that Ganeti's known_hosts decides.
var unpinnedOptions = []string{"-oHostKeyAlgorithms=+" + pinnedType, "-oKnownHostsCommand=none"}

// ListSSHArgs returns the options and the destination with which ssh reaches a node as Ganeti does.
// Ganeti's key is offered beside Rolekey's, so they work at every step of an adoption and of a release.
func ListSSHArgs(name cluster.Name, node ganeti.Node, opts SSHOptions) []string {
	l := &Local{layout: opts.Layout}
	return slices.Concat(
		l.selectConfig(), l.listGanetiOptions(name, node), sessionOptions, l.listPinOptions(node.Name),
		opts.listPersonOptions(), l.listIdentityOptions(defaultKeyFiles), nameDestination(node),
	)
}

// listGanetiOptions returns the options of Ganeti's SshRunner in batch mode, except -q.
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

// listPinOptions takes the node's host key from the roster after a full adoption, so that a node without
// Ganeti's shared key is reached even if the pins are missing or old.
func (l *Local) listPinOptions(node cluster.Name) []string {
	if l.ReadInstalled() != cluster.GanetiFull {
		return nil
	}
	pins, _ := l.listPins() // without them, the files of ssh decide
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

// quoteValue returns a text as one word of ssh_config.
func quoteValue(text string) string { return `"` + valueEscapes.Replace(text) + `"` }

// quotePath is quoteValue for the options in which ssh expands tokens.
func quotePath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	return quoteValue(strings.ReplaceAll(path, "%", "%%"))
}

// sshSettings has the values that ssh would use, by their keywords in lower case.
type sshSettings map[string][]string

// evaluateConfig runs "ssh -G", which connects to nothing.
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

// listOptions returns the options that repeat some settings.
func (s sshSettings) listOptions(keywords ...string) (args []string) {
	for _, keyword := range keywords {
		for _, value := range s[keyword] {
			args = append(args, "-o"+keyword+"="+value)
		}
	}
	return args
}
