package people

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// foundReport is the JSON output of "gnt-cluster admin found".
type foundReport struct {
	wire.FoundKeys
	Commands []string `json:"commands"` // shell commands that add the keys to the list of administrators
}

func newAdminFoundCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "found",
		Short:   "List root's authorized keys that Rolekey does not manage",
		Example: "  gnt-cluster admin found\n  gnt-cluster admin found --json | jq '.keys[] | select(.administrator == \"\")'",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := findKeys(cmd.Context(), a)
			if err != nil {
				return err
			}

			if !a.AsJSON {
				printSources(a, r.Sources)
				printFound(a, r)
			}
			return a.End(cmd.Context(), jobresult.Ending{JSON: r, Findings: listUnaskedNodes(r.FoundKeys), Verdict: "The list may be incomplete."})
		},
	})
}

func findKeys(ctx context.Context, a *core.App) (r foundReport, err error) {
	if err := a.Client.Get(ctx, "/2/root-keys", &r.FoundKeys); err != nil {
		return r, err
	}
	r.Commands = buildAddCommands(r.FoundKeys)
	return r, nil
}

// printSources prints the additional sources of authorized keys that Rolekey can neither list nor
// revoke. Each source appears once, with the nodes that use it.
func printSources(a *core.App, sources []wire.KeysProblem) {
	nodes := map[string][]string{}
	for _, s := range sources {
		nodes[s.Problem] = append(nodes[s.Problem], string(s.Node))
	}
	for _, text := range slices.Sorted(maps.Keys(nodes)) {
		a.PrintData("On %s, %s. Rolekey cannot list or revoke these.\n", strings.Join(nodes[text], ", "), safetext.Line(text))
	}
}

func printFound(a *core.App, r foundReport) {
	if len(r.Keys) == 0 {
		a.PrintNote("No such key was found.")
		return
	}

	var list [][]console.Item
	for _, k := range r.Keys {
		kind, _, _ := strings.Cut(k.Key, " ")
		whose, disable := describeRevoked(k, r.FoundKeys)
		items := []console.Item{
			{Key: "Key", Value: k.Fingerprint + " (" + kind + ")"},
			{Key: "Comment", Value: core.OrNone(commentOf(k))},
			{Key: "Whose", Value: cmp.Or(whose, describeOwner(k))},
			{Key: "Lines", Value: linesOf(k)},
		}

		if disable != "" && isEmergencyKey(k) {
			disable = "by its comment it is an emergency key, so first replace it; then: " + disable
		}
		if disable != "" {
			items = append(items, console.Item{Key: "Disable", Value: disable})
		}
		list = append(list, items)
	}
	console.WriteList(a.Out, list)

	if r.Removed == nil {
		a.PrintWarning("WARNING: The master runs a release that does not say which of these keys were revoked, so no command adds them.")
	}

	if len(r.Commands) == 0 {
		return
	}
	a.PrintData("\nTo add them to the list of administrators, if you know whose they are. The limits of their lines are not taken over:")
	for _, c := range r.Commands {
		a.PrintData("%s", c)
	}
}

// describeOwner returns a human-readable description of who in the cluster owns k. If the key is
// unsuitable for an administrator, the description gives the reason.
func describeOwner(k wire.FoundKey) string {
	switch why := explainUnsuitable(k); {
	case k.Administrator != "" && slices.ContainsFunc(k.Lines, hidesShell):
		return k.Administrator + ", an administrator, who gets no shell where sshd reads a line with a command before Rolekey's"
	case k.Administrator != "" && refusesAll(k):
		return k.Administrator + ", an administrator; the lines give no access"
	case k.Administrator != "":
		return k.Administrator + ", an administrator; these lines would still work after a removal"
	case k.Node != "":
		return "master candidate " + k.Node
	case len(k.Machines) > 0:
		return "a machine's: root on " + safetext.JoinNames(k.Machines, maxListedMachines) +
			" has the private key, and no change of role revokes it"
	case why != "":
		return "nobody's in the list of administrators, and cannot be: " + why
	case isWrittenByRolekey(k):
		return "nobody's in the list of administrators; Rolekey wrote the line for another cluster, or somebody copied it"
	case isEmergencyKey(k):
		return "nobody's; by its comment it is an emergency key, which must stay out of the list of administrators"
	case refusesAll(k):
		return "nobody's in the list of administrators; the lines give no access"
	}
	return "nobody's in the list of administrators"
}

// maxListedMachines is the maximum number of names shown when listing the machines that hold a private key.
const maxListedMachines = 3

// isWrittenByRolekey reports whether any authorized_keys line with k has a comment that begins with
// "rolekey:", as the lines that Rolekey writes do.
func isWrittenByRolekey(k wire.FoundKey) bool {
	return slices.ContainsFunc(k.Lines, func(l wire.FoundLine) bool { return strings.HasPrefix(l.Comment, "rolekey:") })
}

// isEmergencyKey reports whether the comment of any authorized_keys line with k labels it as an
// emergency key, in the way that the documentation recommends.
func isEmergencyKey(k wire.FoundKey) bool {
	return slices.ContainsFunc(k.Lines, func(l wire.FoundLine) bool { return pubkeys.IsEmergencyComment(l.Comment) })
}

// refusesAll reports whether every authorized_keys line with k merely refuses the login, so that none
// gives access.
func refusesAll(k wire.FoundKey) bool {
	return !slices.ContainsFunc(k.Lines, func(l wire.FoundLine) bool { return !l.Refuses })
}

// hidesShell reports whether sshd would run the forced command of the authorized_keys line l instead of
// giving the key's owner a shell.
func hidesShell(l wire.FoundLine) bool {
	return rpc.RootKey{Options: l.Options, First: l.First}.HidesShell()
}

func explainUnsuitable(k wire.FoundKey) string {
	has := func(option string) func(wire.FoundLine) bool {
		return func(l wire.FoundLine) bool { return slices.Contains(l.Options, option) }
	}
	switch {
	case slices.ContainsFunc(k.Lines, has("cert-authority")):
		return "it signs the certificates of others"
	case !refusesAll(k) && !slices.ContainsFunc(k.Lines, func(l wire.FoundLine) bool { return !has("command")(l) }):
		return "it may only run one command, and an administrator's key opens a shell"
	}
	return k.Unfit
}

// linesOf describes the authorized_keys lines in which key k was found, as in "FILE:LINE (OPTIONS) on
// node1, node2". Nodes share one description if the file, the line number and the options are equal.
func linesOf(k wire.FoundKey) []string {
	var places []string
	nodes := map[string][]string{}
	for _, l := range k.Lines {
		at := fmt.Sprintf("%s:%d", safetext.Line(l.File), l.Line)
		if len(l.Options) > 0 {
			at += " (" + strings.Join(l.Options, ", ") + ")"
		}
		if l.Refuses {
			at += ", refuses the login,"
		}
		if hidesShell(l) {
			at = strings.TrimSuffix(at, ",") + ", read before Rolekey's lines,"
		}

		if nodes[at] == nil {
			places = append(places, at)
		}
		nodes[at] = append(nodes[at], string(l.Node))
	}

	for i, at := range places {
		places[i] = at + " on " + strings.Join(nodes[at], ", ")
	}
	return places
}

func commentOf(k wire.FoundKey) (comment string) {
	for _, l := range k.Lines {
		comment = cmp.Or(comment, l.Comment)
	}
	return comment
}

// listUnaskedNodes returns a finding for each node whose keys may be missing from r, because the node
// had a problem or is offline.
func listUnaskedNodes(r wire.FoundKeys) (list finding.List) {
	for _, p := range r.Problems {
		list = append(list, finding.Finding{
			Code:     "keys-unknown",
			Severity: finding.Unknown,
			Subjects: finding.AboutNode(p.Node, p.Problem),
			Text:     "keys may be missing",
		})
	}

	for _, node := range r.Offline {
		list = append(list, finding.Finding{
			Code:     "node-offline",
			Severity: finding.Unknown,
			Subjects: finding.AboutNode(node, ""),
			Text:     "left out, because offline",
			Advisory: true,
		})
	}
	return list
}

// findRemovedPerson guesses from the comments of key k whether the key belongs to one of the given
// removed people. For example, the comment "alice@laptop" matches the name "alice". The result is that
// person's revocation, or nil if nobody matches.
func findRemovedPerson(k wire.FoundKey, removed []wire.Revocation) *wire.Revocation {
	for _, l := range k.Lines {
		word, _, _ := strings.Cut(l.Comment, " ")
		guess := guessName(l.Comment, k.Fingerprint)
		isNamed := func(p wire.Revocation) bool {
			return strings.EqualFold(p.Holder.Name, guess) || strings.EqualFold(p.Holder.Name, word)
		}
		if i := slices.IndexFunc(removed, isNamed); i >= 0 {
			return &removed[i]
		}
	}
	return nil
}

// describeRevoked returns two human-readable texts: who owned k, and how to disable its authorized_keys
// lines. Both are empty unless the key is revoked or seems to belong to a removed person.
func describeRevoked(k wire.FoundKey, r wire.FoundKeys) (whose, disable string) {
	const byHand = "delete the lines on the nodes"
	if k.Revoked == nil {
		p := findRemovedPerson(k, r.Removed)
		if p == nil || k.Administrator != "" || k.Node != "" || isEmergencyKey(k) {
			return "", ""
		}
		whose = fmt.Sprintf("by its comment %s, who was REMOVED at %s; the cluster has no record of this key", p.Holder.Name, console.FormatTime(p.Time))
		return whose, "if it is that person's key, " + byHand
	}

	holder := k.Revoked.Holder
	at := console.FormatTime(k.Revoked.Time)
	switch name := sanitizeName(holder.Name); {
	case holder.Kind != remaining.Person:
		return fmt.Sprintf("%s %s; the key was REVOKED at %s", holder.Kind, holder.Name, at), byHand
	case slices.Contains(r.Administrators, holder.Name):
		// Suggest "admin modify", because "admin remove" would revoke the person's other keys, too.
		return fmt.Sprintf("%s, an administrator; the key was REVOKED at %s", holder.Name, at), "gnt-cluster admin modify " + name + " --unmanaged-too"
	default:
		return fmt.Sprintf("%s, who is REMOVED; the key was revoked at %s", holder.Name, at), "gnt-cluster admin remove " + name + " --unmanaged-too"
	}
}

// buildAddCommands returns shell commands that add the keys found on the nodes to the list of
// administrators. Each key's owner is guessed from the key's comment, and there is one command per
// owner. The commands are safe to paste, whatever a node has reported. Keys that may have been revoked
// are left out.
func buildAddCommands(r wire.FoundKeys) []string {
	var names []string
	administrators := r.Administrators
	of := map[string][]string{}
	for _, k := range r.Keys {
		mayBeRevoked := r.Removed == nil || k.Revoked != nil || findRemovedPerson(k, r.Removed) != nil
		if mayBeRevoked || k.Administrator != "" || k.Node != "" || len(k.Machines) > 0 ||
			explainUnsuitable(k) != "" || isWrittenByRolekey(k) || isEmergencyKey(k) {
			continue
		}

		name := matchCase(guessName(commentOf(k), k.Fingerprint), slices.Concat(administrators, names))
		if of[name] == nil {
			names = append(names, name)
		}
		of[name] = append(of[name], safetext.QuoteWordAlways(k.Key))
	}

	commands := []string{}
	for _, name := range names {
		do := "add " + name + " --ssh-key -"
		if slices.Contains(administrators, name) {
			do = "modify " + name + " --add-ssh-key -"
		}
		commands = append(commands, `printf '%s\n' `+strings.Join(of[name], " ")+" | gnt-cluster admin "+do)
	}
	return commands
}

// matchCase looks up a name in a list of known names, ignoring case, and returns the list's spelling.
// An exact match is preferred. A name without a match is returned unchanged.
func matchCase(name string, known []string) string {
	if i := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, name) }); i >= 0 && !slices.Contains(known, name) {
		return known[i]
	}
	return name
}

// guessName makes a valid name from a comment such as alice@laptop, or from the fingerprint
// if the comment names nobody.
func guessName(comment, fingerprint string) string {
	word, _, _ := strings.Cut(comment, " ")
	if user, _, _ := strings.Cut(word, "@"); user != "root" {
		word = user
	}
	if name := sanitizeName(word); name != "" {
		return name
	}
	return sanitizeName("key-" + strings.TrimPrefix(fingerprint, "SHA256:")[:8])
}

// sanitizeName turns text into a valid administrator name, or "", by replacing forbidden characters
// with "-", removing leading punctuation and truncating it.
func sanitizeName(text string) string {
	name := strings.TrimLeft(strings.Map(func(r rune) rune {
		if candmap.CheckPersonName("a"+string(r)) != nil {
			return '-'
		}
		return r
	}, text), "._@+-")
	return name[:min(len(name), candmap.MaxPersonName)]
}
