package finding

import (
	"slices"
	"strings"
)

// The code in command*.go knows what is needed to print a call of gnt-cluster, gnt-node or gnt-job so
// that it works where it is read: which connections to the master accept the command, and what the
// programs are called on a machine that also has Ganeti.

// CommandNeed is what a command requires of the way in which it reaches the cluster.
type CommandNeed int

// The needs of commands.
const (
	// NeedNothing means that every connection to the master accepts the command.
	NeedNothing CommandNeed = iota
	// NeedPromotion means that the command may make a node a master candidate. The remote API refuses it in
	// a cluster with --rapi-may-promote=no.
	NeedPromotion
	// NeedHandover means that the command moves the master role. The remote API refuses it in a cluster with
	// --failover-by=master.
	NeedHandover
	// NeedRoot means that the command needs root on the master, either there or over SSH (--via, or
	// --on-master on a node). The remote API refuses it.
	NeedRoot
	// NeedMasterShell means that the command must be typed on the master itself, because --via and
	// --on-master would send a private key.
	NeedMasterShell
	// NeedOwnMachine means that the command acts on, or from, the machine where it runs.
	NeedOwnMachine
)

// rule gives the need of a command and of its subcommands. If options is not empty, the rule applies
// only to calls that have one of these options.
type rule struct {
	command string
	options []string
	need    CommandNeed
}

// rules lists the commands that some connection refuses. The first rule that applies decides.
//
// A rule does not look at the values of options. The remote API accepts a few calls of "gnt-cluster
// modify", for example, but only root on the master can be sure of success. The rules only describe
// the remote API; package masterd/ops decides what it accepts.
var rules = []rule{
	{"gnt-cluster master-failover", []string{"--to"}, NeedHandover},

	{"gnt-cluster command", nil, NeedOwnMachine},
	{"gnt-cluster copyfile", nil, NeedOwnMachine},
	{"gnt-cluster destroy", nil, NeedOwnMachine},
	{"gnt-cluster evict", nil, NeedOwnMachine},
	{"gnt-cluster init", nil, NeedOwnMachine},
	{"gnt-cluster master-failover", nil, NeedOwnMachine},
	{"gnt-cluster master-ping", nil, NeedOwnMachine},
	{"gnt-cluster recover", nil, NeedOwnMachine},
	{"gnt-cluster recovery-key", nil, NeedOwnMachine},
	{"gnt-cluster restore", nil, NeedOwnMachine},
	{"gnt-cluster ssh", nil, NeedOwnMachine},
	{"gnt-cluster unlock", nil, NeedOwnMachine},
	{"gnt-cluster version", nil, NeedOwnMachine},

	{"gnt-cluster renew-crypto", []string{"--rapi-certificate"}, NeedMasterShell},

	{"gnt-cluster admin add", nil, NeedRoot},
	{"gnt-cluster admin apply", nil, NeedRoot},
	{"gnt-cluster admin modify", nil, NeedRoot},
	{"gnt-cluster admin remove", nil, NeedRoot},
	{"gnt-cluster backup", nil, NeedRoot},
	{"gnt-cluster file remove", nil, NeedRoot},
	{"gnt-cluster file set", nil, NeedRoot},
	{"gnt-cluster grants allow-restart", nil, NeedRoot},
	{"gnt-cluster grants apply", nil, NeedRoot},
	{"gnt-cluster grants confirm", nil, NeedRoot},
	{"gnt-cluster grants edit", nil, NeedRoot},
	{"gnt-cluster grants renew", nil, NeedRoot},
	{"gnt-cluster modify", nil, NeedRoot},
	{"gnt-cluster rapi-user add", nil, NeedRoot},
	{"gnt-cluster rapi-user import", nil, NeedRoot},
	{"gnt-cluster rapi-user passwd", nil, NeedRoot},
	{"gnt-cluster rapi-user remove", nil, NeedRoot},
	{"gnt-cluster remaining dismiss", nil, NeedRoot},
	{"gnt-cluster renew-crypto", []string{"--ssh-key-type", "--ssh-key-bits"}, NeedRoot},
	{"gnt-cluster secret remove", nil, NeedRoot},
	{"gnt-cluster secret set", nil, NeedRoot},
	{"gnt-cluster suspended confirm", nil, NeedRoot},
	{"gnt-cluster unlock-key new", nil, NeedRoot},
	{"gnt-node", []string{"--master-capable", "--ignore-hooks", "--no-rotate"}, NeedRoot},
	{"gnt-node accept-host-keys", nil, NeedRoot},

	{"gnt-node", []string{"--auto-promote", "--master-candidate", "-C"}, NeedPromotion},
	{"gnt-node add", nil, NeedPromotion},
	{"gnt-node promote", nil, NeedPromotion},
}

// CommandLine is one call of gnt-cluster, gnt-node or gnt-job.
type CommandLine struct {
	// Words are the program's name, the command and its arguments.
	Words []string
	// Options are the options with their dashes, and without values.
	Options []string
}

// ParseCommandLine splits a command line, as a remedy has it. The long form "rolekey node" becomes "gnt-node". A
// value that follows its option after a space counts as a word.
func ParseCommandLine(line string) CommandLine {
	fields := strings.Fields(line)
	if len(fields) > 1 && fields[0] == "rolekey" {
		fields = append([]string{"gnt-" + fields[1]}, fields[2:]...)
	}

	var c CommandLine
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
func (c CommandLine) Is(command string) bool {
	words := strings.Fields(command)
	return len(c.Words) >= len(words) && slices.Equal(c.Words[:len(words)], words)
}

// FindNeed returns what c requires of its connection to the cluster.
func (c CommandLine) FindNeed() CommandNeed {
	isGiven := func(option string) bool { return slices.Contains(c.Options, option) }
	for _, r := range rules {
		if c.Is(r.command) && (len(r.options) == 0 || slices.ContainsFunc(r.options, isGiven)) {
			return r.need
		}
	}
	return NeedNothing
}
