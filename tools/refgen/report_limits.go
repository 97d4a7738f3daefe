package main

import "strconv"

// reportLimits lists the limits of what a node reports about remaining access, each with its consequence.
var reportLimits = []struct {
	limit
	beyond string
}{
	{
		limit{"Hand-written lines of root that are listed", "rpc.MaxRootKeys", strconv.Itoa},
		"All lines are still searched for the keys that the cluster knows or has revoked. " +
			"gnt-cluster admin found and the node's audit log say that their lists are incomplete. " +
			"A removal can miss an unknown key whose comment names the person, and verify a key that defeats a scope. Read the node's key files.",
	},
	{
		limit{"Hand-written lines of root with revoked keys", "rpc.MaxRootKeys", strconv.Itoa},
		"Every removal is reported as unknown on the node. Delete the lines that gnt-cluster remaining names, and run it again.",
	},
	{
		limit{"Hand-written lines of root with revoked keys and keys that the cluster knows", "rpc.MaxRootKeys", strconv.Itoa},
		"Removals are proved, but dry runs, verify and narrower limits of a person are not. " +
			"Delete the administrators' lines, which Rolekey's own lines replace.",
	},
	{
		limit{"Lines and connections of other accounts with revoked keys", "rpc.MaxAccountKeys", strconv.Itoa},
		"The other accounts are reported as not checked. Delete the lines that gnt-cluster remaining names, and run it again.",
	},
	{
		limit{"Size of a key file", "sshkeys.MaxFile", formatBytes},
		"The rest is not read. For root, every removal is reported as unknown; another account is reported as not checked. " +
			"Split the file, and name all parts in sshd's AuthorizedKeysFile.",
	},
	{
		limit{"Revoked keys that one command tests against sshd", "rpc.MaxAccessQueryKeys", strconv.Itoa},
		"The key files are searched for all keys, but sshd is reported as not asked. Remove fewer people at once.",
	},
	{
		limit{"SSH connections of root", "masterd/access.maxConnections", strconv.Itoa},
		"New removals are reported as unknown on the node. Run gnt-cluster remaining when fewer are open.",
	},
	{
		limit{"Closed sessions that have left processes", "noded/logins.maxLeftovers", strconv.Itoa},
		"New removals are reported as unknown on the node. End the sessions that noded check lists and nobody needs.",
	},
	{
		limit{"Private keys in root's .ssh on a node in a scope", "rpc.MaxPrivateKeys", strconv.Itoa},
		"Verify can miss a key that defeats the scope, and names the node in a notice. Delete the keys that are not needed.",
	},
}

// addReportLimits adds the section about the limits of a node's report to p.
func addReportLimits(p *page, src source) {
	rows := [][]string{{"What", "Limit", "Beyond the limit"}}
	for _, l := range reportLimits {
		rows = append(rows, []string{l.label, l.formatValue(p, src), l.beyond})
	}

	p.addHeading("Reports of a node (nothing is refused)", "=")
	p.addTable(rows)
}

// formatValue returns the limit's value as text. It reports a constant that it cannot evaluate to p.
func (l limit) formatValue(p *page, src source) string {
	n, err := evaluateConstant(src, l.constant)
	if err != nil {
		p.reportDefect(err.Error())
	}
	return l.format(n)
}
