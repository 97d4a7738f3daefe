package verify

import (
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// Repair is a safe way to repair a finding. A finding has none if the repair could be
// wrong, because somebody may have made the change on purpose, or because it would
// destroy evidence.
type Repair string

// The repairs.
const (
	RepairNone    Repair = ""
	RepairPush    Repair = "push"     // deliver map and roster again, and rewrite the files that depend on them
	RepairNode    Repair = "node"     // the node repairs its own files
	RepairKeys    Repair = "keys"     // the node destroys the keys of a role that it has lost
	RepairRekey   Repair = "rekey"    // a job gives the candidate new keys
	RepairSSHKeys Repair = "ssh-keys" // a job gives the candidates the right SSH keys
	RepairPool    Repair = "pool"     // promote nodes until the pool is full
	RepairLock    Repair = "lock"     // a job renews keys that were readable on a disk
)

// Finding is an error or a warning of a report.
type Finding struct {
	Severity string // ERROR, or WARNING
	Code     string
	Kind     string // of the object, such as node
	Name     string // of the object; empty: the cluster as a whole
	Node     cluster.NodeID
	Text     string
	Remedy   string // what to do, for people: never empty
	Repair   Repair
	Rest     string // what remains to be done by hand after the repair
}

// Error reports whether the finding is an error, which makes verify fail.
func (f *Finding) Error() bool { return f.Severity == "ERROR" }

// Report is the result of verify.
type Report struct {
	Findings  []*Finding
	Remaining remaining.List // the list of remaining access; each entry is a finding, too
	codes     bool
}

// OK reports whether there are no errors.
func (r Report) OK() bool {
	for _, f := range r.Findings {
		if f.Error() {
			return false
		}
	}
	return true
}

// Line returns a line of the report in the form that the opcode requested.
func (r Report) Line(severity, code, kind, name, text string) string {
	return formatLine(r.codes, severity, code, kind, name, text)
}

func formatLine(codes bool, severity, code, kind, name, text string) string {
	if !codes {
		return fmt.Sprintf("  - %s: %s %s: %s", severity, kind, name, text)
	}
	if name == "" {
		name = "None"
	}
	return fmt.Sprintf("  - %s:%s:%s:%s:%s", severity, code, kind, name, text)
}

// RemedyMark begins the line with the remedy, which follows a finding in the report.
const RemedyMark = "    remedy: "

// setRemedy sets the repair and the remedy of a finding if they differ from the defaults for
// its code.
func (f *Finding) setRemedy(r Repair, format string, args ...any) {
	f.Repair, f.Remedy = r, replaceUnprintable(fmt.Sprintf(format, args...))
	if len(f.Remedy) > maxRemedy { // a cut command would be useless
		f.Remedy = "the node reports too much to repeat here: check it yourself"
	}
}

// addManualStep sets what remains to be done by hand after the repair.
func (f *Finding) addManualStep(format string, args ...any) {
	f.Rest = replaceUnprintable(fmt.Sprintf(format, args...))
	f.Remedy += "; then, by hand: " + f.Rest
}

// remedies holds the default remedy for each code. NAME stands for the node.
var remedies = map[string]string{
	CodeClusterConfig:    "the master corrects this by itself within seconds; if the error stays for a minute, masterd's log on the master says why",
	CodeClientCert:       "gnt-cluster renew-crypto --new-node-certificates --node NAME",
	CodeClusterCert:      "gnt-cluster renew-crypto --new-node-certificates --node NAME",
	CodeNodeRPC:          "on NAME: systemctl restart rolekey-noded; if the machine is gone: gnt-node modify -O yes NAME",
	CodeNodeNet:          "noded on NAME tries again by itself; its log says what prevents it",
	CodeNodeSSH:          "on NAME: correct what the line says; then on the master: gnt-cluster redist-conf",
	CodeNodeTime:         "set the clock of NAME, and synchronize it by NTP: chronyc makestep",
	CodeNodeMap:          "gnt-cluster redist-conf",
	CodeNodeKey:          "gnt-cluster verify --repair",
	CodeNodeGate:         "gnt-node modify -O yes NAME; find out which program runs there instead of the other nodes' noded; then add the node again: gnt-node add --readd NAME",
	CodeNodeHooks:        "run the script by hand on NAME, and correct it",
	CodeNodeGrant:        "gnt-cluster verify --repair",
	CodeClusterGrant:     "gnt-cluster grants edit",
	CodeClusterFileCheck: "gnt-cluster redist-conf",
	CodeNodeFileCheck:    "gnt-cluster verify --repair",
	CodeNodeVersion:      "install the master's release on NAME",
}

// addFinding records a finding and writes its line. The remedy can still be changed until the
// next line is written. After maxFindings, it only counts.
func (c *check) addFinding(severity, code, kind, name, text string) *Finding {
	about := strings.TrimSpace(severity + " " + kind + " " + name)
	if c.counts[about]++; c.counts[about] > maxFindings {
		return &Finding{}
	}
	text = sanitizeText(text)
	f := &Finding{Severity: severity, Code: code, Kind: kind, Name: name, Text: text}
	f.Remedy = strings.ReplaceAll(remedies[code], "NAME", name)
	if n := c.s.NodeByName(cluster.Name(name)); n != nil && kind == "node" {
		f.Node = n.UUID
	}
	c.writeLine(formatLine(c.opts.ErrorCodes, severity, code, kind, name, text))
	c.findings, c.pending = append(c.findings, f), f
	return f
}

// writeLine writes a line of the report, after the remedy of the last finding.
func (c *check) writeLine(text string) {
	c.writeRemedy()
	c.out(replaceUnprintable(text))
}

func (c *check) writeRemedy() {
	f := c.pending
	if c.pending = nil; f != nil && (c.opts.Verbose || c.opts.Remedies) {
		c.out(RemedyMark + f.Remedy)
	}
}

// setRekeyRemedy sets the remedy for a candidate that needs new keys. A job can do that,
// except for the master, which would lose its role, and in a cluster that locks its data.
func (c *check) setRekeyRemedy(f *Finding, n *state.Node) {
	if n.UUID == c.s.Master {
		f.setRemedy(RepairNone, "gnt-cluster master-failover --to ANOTHER; then on that node: gnt-cluster verify --repair")
		return
	}
	if c.s.Lock.On {
		c.setLostKeysRemedy(f, n)
		return
	}
	f.setRemedy(RepairRekey, "gnt-cluster verify --repair")
}
