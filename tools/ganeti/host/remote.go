package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/safetext"
	"rolekey/tools/ganeti"
)

// remoteCommand is the fixed command that ssh runs on the other machine. The request is sent on
// standard input, so the remote shell sees none of it.
const remoteCommand = "rolekey ganeti serve-call"

// Exit codes of ssh and of the shell.
const (
	exitSSHFailed = 255
	exitNotFound  = 127
)

// Remote implements ganeti.Machine for another node. Each method call is a separate SSH login.
type Remote struct {
	cluster cluster.Name
	node    ganeti.Node
	opts    SSHOptions
}

var _ ganeti.Machine = (*Remote)(nil)

// NewRemote returns a Remote for node. name is the name of the Ganeti cluster.
func NewRemote(name cluster.Name, node ganeti.Node, opts SSHOptions) *Remote {
	return &Remote{name, node, opts}
}

// Connect returns a Machine for every node in cfg. The parameters local and self are this node's
// Machine and name. Each other node gets a new Remote.
func Connect(cfg ganeti.Config, local ganeti.Machine, self cluster.Name, opts SSHOptions) map[cluster.Name]ganeti.Machine {
	machines := map[cluster.Name]ganeti.Machine{}
	for _, n := range cfg.Nodes {
		machines[n.Name] = local
		if n.Name != self {
			machines[n.Name] = NewRemote(cfg.Name, n, opts)
		}
	}
	return machines
}

func (r *Remote) call(ctx context.Context, q request) (answer, error) {
	q.Protocol = protocol
	input, err := json.Marshal(q)
	if err != nil {
		return answer{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, q.Method.chooseTimeout()+2*killDelay)
	defer cancel()

	result, err := r.runSSH(ctx, r.opts, input)
	if r.opts.Agent != "" && isLoginRefused(result) {
		// Retry without the user's SSH agent, which can cause a refusal in two ways. ssh uses that
		// agent instead of Rolekey's agent. And the user's keys can use up the authentication attempts
		// that sshd allows.
		result, err = r.runSSH(ctx, SSHOptions{Layout: r.opts.Layout, Identity: r.opts.Identity}, input)
	}
	if err != nil {
		return answer{}, fmt.Errorf("%s %w: %w", r.node.Name, ganeti.ErrUnreachable, err)
	}

	return decodeAnswer(r.node.Name, result)
}

// runSSH runs remoteCommand on the node, and passes the given data on standard input.
//
// An interrupted adoption may have pinned a wrong host key in ssh's configuration. That would also
// block "rolekey ganeti release", the command that removes the pinned keys. So if ssh rejects the
// node's host key while the pinned keys are still untested, runSSH retries without pinning.
func (r *Remote) runSSH(ctx context.Context, opts SSHOptions, input []byte) (ganeti.Result, error) {
	args := slices.Concat([]string{explainOption}, ListSSHArgs(r.cluster, r.node, opts), []string{remoteCommand})
	result, err := captureOutput(ctx, newCommand(ctx, "ssh", args...), input)
	if isHostKeyRefused(result) && (&Local{layout: opts.Layout}).hasUnprovedPins() {
		return captureOutput(ctx, newCommand(ctx, "ssh", slices.Concat(unpinnedOptions, args)...), input)
	}
	return result, err
}

func isHostKeyRefused(r ganeti.Result) bool {
	return r.Code == exitSSHFailed && (strings.Contains(r.Stderr, hostKeyRefused) || strings.Contains(r.Stderr, "no matching host key type"))
}

func isLoginRefused(r ganeti.Result) bool {
	return r.Code == exitSSHFailed && (strings.Contains(r.Stderr, "Permission denied (") || strings.Contains(r.Stderr, "Too many authentication failures"))
}

func decodeAnswer(node cluster.Name, r ganeti.Result) (a answer, err error) {
	_, rest, found := strings.Cut(r.Stdout, answerPrefix)
	line, _, whole := strings.Cut(rest, "\n")

	switch {
	case !found || !whole:
		return answer{}, explainMissingAnswer(node, r)
	case json.Unmarshal([]byte(line), &a) != nil:
		return answer{}, fmt.Errorf("%s %w: its answer is not valid; install version %s there", node, ganeti.ErrNoRolekey, buildinfo.Version())
	case a.Unsupported:
		return answer{}, refuseVersion(node, a.Version)
	case a.Error != "":
		return answer{}, errors.New(string(node) + ": " + safetext.Line(safetext.Shorten(a.Error, 2*maxMessage)))
	}
	return a, nil
}

func refuseVersion(node cluster.Name, version string) error {
	return fmt.Errorf("%s %w: it has version %.40q; install version %s there", node, ganeti.ErrNoRolekey, version, buildinfo.Version())
}

func explainMissingAnswer(node cluster.Name, r ganeti.Result) error {
	switch r.Code {
	case exitSSHFailed:
		return fmt.Errorf("%s %w: %s", node, ganeti.ErrUnreachable, describeFailure(r))
	case exitNotFound:
		return fmt.Errorf("%s %w: root's shell does not find the program; install the package rolekey there", node, ganeti.ErrNoRolekey)
	}
	return fmt.Errorf("%s %w: %q gave no answer (%s); install version %s there", node,
		ganeti.ErrNoRolekey, remoteCommand, describeFailure(r), buildinfo.Version())
}
