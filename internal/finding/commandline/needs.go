// Package commandline knows what is needed to print a call of gnt-cluster, gnt-node or gnt-job so that
// it works where it is read: which connections to the master accept the command, and what the programs
// are called on a machine that also has Ganeti.
package commandline

import (
	"slices"
	"strings"
)

// Need is what a command requires of the way in which it reaches the cluster.
type Need int

// The needs of commands.
const (
	// Nothing means that every connection to the master accepts the command.
	Nothing Need = iota
	// Promotion means that the command may make a node a master candidate. The remote API refuses it in
	// a cluster with --rapi-may-promote=no.
	Promotion
	// Handover means that the command moves the master role. The remote API refuses it in a cluster with
	// --failover-by=master.
	Handover
	// Root means that the command needs root on the master, either there or over SSH (--via, or
	// --on-master on a node). The remote API refuses it.
	Root
	// MasterShell means that the command must be typed on the master itself, because --via and
	// --on-master would send a private key.
	MasterShell
	// OwnMachine means that the command acts on, or from, the machine where it runs.
	OwnMachine
)

// rule gives the need of a command and of its subcommands. If options is not empty, the rule applies
// only to calls that have one of these options.
type rule struct {
	command string
	options []string
	need    Need
}

// rules lists the commands that some connection refuses. The first rule that applies decides.
//
// A rule does not look at the values of options. The remote API accepts a few calls of "gnt-cluster
// modify", for example, but only root on the master can be sure of success. The rules only describe
// the remote API; package masterd/internal/ops decides what it accepts.
var rules = []rule{
	{"gnt-cluster master-failover", []string{"--to"}, Handover},

	{"gnt-cluster command", nil, OwnMachine},
	{"gnt-cluster copyfile", nil, OwnMachine},
	{"gnt-cluster destroy", nil, OwnMachine},
	{"gnt-cluster evict", nil, OwnMachine},
	{"gnt-cluster init", nil, OwnMachine},
	{"gnt-cluster master-failover", nil, OwnMachine},
	{"gnt-cluster master-ping", nil, OwnMachine},
	{"gnt-cluster recover", nil, OwnMachine},
	{"gnt-cluster recovery-key", nil, OwnMachine},
	{"gnt-cluster restore", nil, OwnMachine},
	{"gnt-cluster ssh", nil, OwnMachine},
	{"gnt-cluster unlock", nil, OwnMachine},
	{"gnt-cluster version", nil, OwnMachine},

	{"gnt-cluster renew-crypto", []string{"--rapi-certificate"}, MasterShell},

	{"gnt-cluster admin add", nil, Root},
	{"gnt-cluster admin apply", nil, Root},
	{"gnt-cluster admin modify", nil, Root},
	{"gnt-cluster admin remove", nil, Root},
	{"gnt-cluster backup", nil, Root},
	{"gnt-cluster file remove", nil, Root},
	{"gnt-cluster file set", nil, Root},
	{"gnt-cluster grants allow-restart", nil, Root},
	{"gnt-cluster grants apply", nil, Root},
	{"gnt-cluster grants confirm", nil, Root},
	{"gnt-cluster grants edit", nil, Root},
	{"gnt-cluster grants renew", nil, Root},
	{"gnt-cluster modify", nil, Root},
	{"gnt-cluster rapi-user add", nil, Root},
	{"gnt-cluster rapi-user import", nil, Root},
	{"gnt-cluster rapi-user passwd", nil, Root},
	{"gnt-cluster rapi-user remove", nil, Root},
	{"gnt-cluster remaining dismiss", nil, Root},
	{"gnt-cluster renew-crypto", []string{"--ssh-key-type", "--ssh-key-bits"}, Root},
	{"gnt-cluster secret remove", nil, Root},
	{"gnt-cluster secret set", nil, Root},
	{"gnt-cluster suspended confirm", nil, Root},
	{"gnt-cluster unlock-key new", nil, Root},
	{"gnt-node", []string{"--master-capable", "--ignore-hooks", "--no-rotate"}, Root},
	{"gnt-node accept-host-keys", nil, Root},

	{"gnt-node", []string{"--auto-promote", "--master-candidate", "-C"}, Promotion},
	{"gnt-node add", nil, Promotion},
	{"gnt-node promote", nil, Promotion},
}

// Call is one call of gnt-cluster, gnt-node or gnt-job.
type Call struct {
	// Words are the program's name, the command and its arguments.
	Words []string
	// Options are the options with their dashes, and without values.
	Options []string
}

// Parse splits a command line, as a remedy has it. The long form "rolekey node" becomes "gnt-node". A
// value that follows its option after a space counts as a word.
func Parse(line string) Call {
	fields := strings.Fields(line)
	if len(fields) > 1 && fields[0] == "rolekey" {
		fields = append([]string{"gnt-" + fields[1]}, fields[2:]...)
	}

	var c Call
	for _, field := range fields {
		if len(field) > 1 && field[0] == '-' {
			name, _, _ := strings.Cut(field, "=")
			c.Options = append(c.Options, name)
		} else {
			c.Words = append(c.Words, field)
		}
	}
	return c
}

// Is reports whether c calls the given command, such as "gnt-cluster admin", or one of its subcommands.
func (c Call) Is(command string) bool {
	words := strings.Fields(command)
	return len(c.Words) >= len(words) && slices.Equal(c.Words[:len(words)], words)
}

// FindNeed returns what c requires of its connection to the cluster.
func (c Call) FindNeed() Need {
	isGiven := func(option string) bool { return slices.Contains(c.Options, option) }
	for _, r := range rules {
		if c.Is(r.command) && (len(r.options) == 0 || slices.ContainsFunc(r.options, isGiven)) {
			return r.need
		}
	}
	return Nothing
}
