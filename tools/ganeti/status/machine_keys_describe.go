package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// ownKeyFile is the separate authorized_keys file that the manual recommends for the keys that Rolekey
// manages.
const ownKeyFile = ".ssh/rolekey_keys"

// Describe returns the text of the warning about k. It lists the nodes that have the private key and
// the nodes that authorize it.
func (k MachineKey) Describe() string {
	return fmt.Sprintf("no demotion revokes the key %s: its private half is %s, and it is authorized %s",
		k.Fingerprint, describePlaces(k.Holders), describePlaces(k.Opens))
}

// DescribeUnproved returns one line of output that lists the private keys that could not be checked, or
// nil if there are none. These keys are not reported as a finding, because there is no evidence that
// they give access to any node.
func (r MachineKeys) DescribeUnproved() []string {
	if len(r.Unproved) == 0 {
		return nil
	}
	return []string{"Not checked: whether root's key " + safetext.Line(describePlaces(r.Unproved)) +
		" opens other nodes, because Rolekey cannot sign with it. If nothing needs the key, delete it and the lines that authorize it."}
}

func describePlaces(places []KeyPlace) string {
	nodes := map[string][]cluster.Name{}
	for _, p := range places {
		nodes[p.File] = append(nodes[p.File], p.Node)
	}

	var parts []string
	for _, file := range slices.Sorted(maps.Keys(nodes)) {
		where := fmt.Sprintf("in %.200s", file)
		if file == "" {
			where = "by AuthorizedKeysCommand, a former key file or the list of administrators"
		}
		parts = append(parts, where+" on "+ganeti.JoinFirst(nodes[file]))
	}
	return strings.Join(parts, " and ")
}

// ListFindings returns the warnings that the status and verify commands show: one for each key that the
// administrator has not dismissed, and one for each node that could not be fully checked. master is the
// name of Ganeti's master, where the remedies for a key must be run.
func (r MachineKeys) ListFindings(master cluster.Name) (list finding.List) {
	for _, k := range r.Keys {
		if !k.Dismissed {
			list = append(list, finding.Finding{
				Code:     finding.Code(wire.GanetiKeyAuthorized),
				Severity: finding.Warning,
				Text:     k.Describe(),
				Remedies: []finding.Remedy{
					finding.RunOnNode(master, "rolekey ganeti adopt").
						WithCondition("to prove that Ganeti works without the key, and to see which lines can go"),
					finding.RunOnNode(master, "rolekey ganeti dismiss "+safetext.QuoteWord(k.Fingerprint)).WithCondition("if the key is meant to stay"),
				},
			})
		}
	}

	for _, name := range slices.Sorted(maps.Keys(r.Unknown)) {
		list = append(list, finding.Finding{
			Code:     finding.Code(wire.GanetiUnchecked),
			Severity: finding.Warning,
			Subjects: finding.AboutNode(name, r.Unknown[name]),
			Text:     "it is not known whether the keys of other nodes open it",
			Remedies: []finding.Remedy{finding.RunOnNode(name, "rolekey noded check")},
		})
	}

	return list
}

// ListAdvice returns lines of output that tell the administrator which key lines to delete, and how to
// configure sshd, so that a demoted node loses all of its access. The advice is valid only after all of
// Ganeti's SSH logins have been shown to work with Rolekey's keys alone.
func (r MachineKeys) ListAdvice(cfg ganeti.Config, facts map[cluster.Name]ganeti.Facts, keysBy ganeti.KeyManager) []string {
	lines := []string{}
	if len(r.Keys) > 0 {
		lines = append(lines, "All of Ganeti's logins work without the keys below. Unless another program needs them, drop their lines:")
	}
	for _, k := range r.Keys {
		lines = append(lines, fmt.Sprintf("  %s %s", k.Fingerprint, describePlaces(k.Opens)))
	}

	if keysBy == ganeti.ManagedByGaneti || (keysBy == "" && len(r.Keys) == 0) {
		return lines
	}
	if slices.ContainsFunc(cfg.Nodes, func(n ganeti.Node) bool { return len(facts[n.Name].Retired) > 0 }) {
		lines = append(lines, "If a program such as Puppet distributes the retired lines, drop them from its data, or it puts them back.")
	}
	if len(lines) > 0 {
		lines = append(lines, "Keep a copy of what you drop: rolekey ganeti release needs those lines back.")
	}

	return append(lines, adviseOwnFile(cfg, facts)...)
}

// adviseOwnFile returns instructions for giving Rolekey a separate authorized_keys file on each node
// that has none yet. Nodes whose sshd reads the same list of key files get one common set of
// instructions.
func adviseOwnFile(cfg ganeti.Config, facts map[cluster.Name]ganeti.Facts) (lines []string) {
	nodes := map[string][]cluster.Name{}
	for _, n := range cfg.Nodes {
		f := facts[n.Name].KeyFiles
		if f != nil && !slices.ContainsFunc(f.Written, func(path string) bool { return strings.HasSuffix(path, "/rolekey_keys") }) {
			files := strings.Join(f.Paths, " ")
			nodes[files] = append(nodes[files], n.Name)
		}
	}

	for _, files := range slices.Sorted(maps.Keys(nodes)) {
		lines = append(lines,
			"A program that manages root's key files deletes Rolekey's lines, and logins fail until noded has",
			"written them again. To give Rolekey a file of its own, add this to the end of sshd_config or of",
			"its template, and reload sshd, on "+ganeti.JoinFirst(nodes[files])+":",
			"  Match User root", "      AuthorizedKeysFile "+ownKeyFile+" "+files, "      ExposeAuthInfo yes")
	}
	return lines
}
