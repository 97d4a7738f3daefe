// Package host implements ganeti.Machine for this machine and for the other nodes.
package host

import (
	"context"
	"errors"
	"io"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/tools/internal/ganeti"
)

// SSHOptions says how other machines are reached. The zero value logs in as Ganeti does.
type SSHOptions struct {
	Layout paths.Layout
	// Identity is the file of a person's private key, and Agent the socket of a person's agent. Their
	// keys are offered beside the keys of this machine.
	Identity string
	Agent    string
}

// Local is this machine.
type Local struct{ ganeti.Machine }

// Remote is another machine.
type Remote struct{ ganeti.Machine }

// ErrNoGaneti means that this machine is no node of Ganeti.
var ErrNoGaneti = errors.New("this machine is not a node of Ganeti")

// NewLocal returns this machine.
func NewLocal(paths.Layout) *Local { return &Local{} }

// NewRemote returns another machine.
func NewRemote(cluster.Name, ganeti.Node, SSHOptions) *Remote { return &Remote{} }

// Connect returns the machines of all nodes.
func Connect(cfg ganeti.Config, local ganeti.Machine, self cluster.Name, opts SSHOptions) map[cluster.Name]ganeti.Machine {
	return nil
}

// ListSSHArgs returns the arguments of ssh up to and including the destination, without "ssh" itself.
func ListSSHArgs(cluster.Name, ganeti.Node, SSHOptions) []string { return nil }

// ServeCall answers one call of a Remote.
func ServeCall(context.Context, ganeti.Machine, io.Reader, io.Writer) error {
	return errors.ErrUnsupported
}

// ReadNames returns the names of this machine and of Ganeti's master.
func (*Local) ReadNames() (self, master cluster.Name, err error) { return "", "", ErrNoGaneti }

// ReadInstalled returns the mode of the last Install.
func (*Local) ReadInstalled() cluster.GanetiMode { return "" }

// Lock waits until no other adopt, sync or release runs on this machine.
func (*Local) Lock(context.Context) (unlock func(), err error) { return nil, errors.ErrUnsupported }

// UndoDrain opens Ganeti's job queue if an interrupted SetModifySSHSetup left it drained.
func (*Local) UndoDrain(context.Context) error { return errors.ErrUnsupported }

// CheckVersion refuses an unknown version of Ganeti.
func CheckVersion(string) error { return errors.ErrUnsupported }
