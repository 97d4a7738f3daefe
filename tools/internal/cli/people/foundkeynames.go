package people

import (
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
)

// addCommands returns a command for each person whom the comments of the keys seem to name.
// It works in a shell as it is, whatever a node reports. None gives back access that was revoked.
func addCommands(r wire.FoundKeys) []string {
	var names []string
	administrators, of := r.Administrators, map[string][]string{}
	for _, k := range r.Keys {
		mayBeRevoked := r.Removed == nil || k.Revoked != nil || findRemovedPerson(k, r.Removed) != nil
		if mayBeRevoked || k.Administrator != "" || k.Node != "" || len(k.Machines) > 0 || explainUnsuitable(k) != "" || isWrittenByRolekey(k) || isEmergencyKey(k) {
			continue
		}
		name := matchCase(guessName(commentOf(k), k.Fingerprint), slices.Concat(administrators, names))
		if of[name] == nil {
			names = append(names, name)
		}
		of[name] = append(of[name], core.QuoteWord(k.Key))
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

// matchCase returns the known name that differs from name at most in case, or else name.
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

// sanitizeName replaces the characters that names of administrators cannot have.
func sanitizeName(text string) string {
	name := strings.TrimLeft(strings.Map(func(r rune) rune {
		if candmap.CheckPersonName("a"+string(r)) != nil {
			return '-'
		}
		return r
	}, text), "._@+-")
	return name[:min(len(name), candmap.MaxPersonName)]
}
