package grants

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"rolekey/cluster"
)

const (
	lowerCase = "abcdefghijklmnopqrstuvwxyz"
	letters   = lowerCase + "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	digits    = "0123456789"
)

// CheckName validates the name of a grant, a CA, a secret or a file. Such names must also be safe to
// use as directory names.
func CheckName(name string) error {
	switch i := findDisallowed(name, lowerCase+digits+"-_."); {
	case name == "" || len(name) > MaxNameLength:
		return fmt.Errorf("name %.80q: want 1 to %d characters", name, MaxNameLength)
	case i != "":
		return fmt.Errorf("name %.80q: character %q is not allowed: use letters from a to z, digits, and - _ . inside", name, i)
	case name[0] == '.' || name[0] == '-':
		return fmt.Errorf("name %.80q: begin with a letter or a digit", name)
	case strings.Contains(name, ".."):
		return fmt.Errorf("name %.80q: two dots must not follow each other", name)
	}
	return nil
}

const (
	maxGroup    = 64
	maxUnit     = 255
	unitService = ".service"
)

// CheckGroup checks the name of a Unix group.
func CheckGroup(name string) error {
	switch i := findDisallowed(name, letters+digits+"-_."); {
	case name == "" || len(name) > maxGroup:
		return fmt.Errorf("group %.80q: want 1 to %d characters", name, maxGroup)
	case i != "":
		return fmt.Errorf("group %.80q: character %q is not allowed", name, i)
	case !strings.Contains(letters+"_", name[:1]):
		return fmt.Errorf("group %.80q: want the name of a group, which begins with a letter or _", name)
	}
	return nil
}

// CheckUnit checks the name of a systemd unit that can be reloaded or restarted.
func CheckUnit(name string) error {
	base, isService := strings.CutSuffix(name, unitService)
	switch i := findDisallowed(name, letters+digits+":-_.\\@"); {
	case name == "" || len(name) > maxUnit:
		return fmt.Errorf("unit %.80q: want 1 to %d characters", name, maxUnit)
	case i != "":
		return fmt.Errorf("unit %.80q: character %q is not allowed", name, i)
	case !strings.Contains(letters+digits+"_", name[:1]):
		return fmt.Errorf("unit %.80q: begin with a letter, a digit or _", name)
	case slices.Contains([]string{".target", ".socket", ".timer", ".path", ".mount"}, path.Ext(name)):
		return fmt.Errorf("unit %.80q: only services can be reloaded or restarted; name the service that reads the files", name)
	case !isService:
		return fmt.Errorf("unit %.80q: only services can be reloaded or restarted; did you mean %.80s%s?", name, name, unitService)
	case strings.HasSuffix(base, "@"):
		return fmt.Errorf("unit %.80q is a template: write which instance, as in %.80smain%s", name, base, unitService)
	}
	return nil
}

// findDisallowed returns the first character of s that is outside the given set of allowed characters,
// or "" if there is none.
func findDisallowed(s, allowed string) string {
	for _, r := range s {
		if !strings.ContainsRune(allowed, r) {
			return string(r)
		}
	}
	return ""
}

// checkSelector checks one element of Grant.To.
func checkSelector(s string) error {
	kind, name, found := strings.Cut(s, ":")
	kind += ":"

	switch {
	case s == ToAll, s == ToCandidates, s == ToRegular:
		return nil
	case found && kind == ToTag:
		return cluster.CheckTag(name)
	case found && kind == ToNode:
		return cluster.Name(name).Check()
	case found && kind == ToAdmin:
		return checkPerson(name)
	}
	return fmt.Errorf("unknown selector %.80q; %s", s, likelySelector(s))
}

// wildcard is the prefix of a wildcard DNS name in a certificate.
const wildcard = "*."

// checkCertName checks one element of Certificate.Names.
func checkCertName(s string) error {
	if _, err := cluster.ParseAddr(s); err == nil || s == TemplateAddresses {
		return nil
	}

	templates := []string{TemplateName, TemplateShortName}
	if braces().FindString(s) == s {
		templates = append(templates, TemplateAddresses)
	}
	if err := checkTemplates(s, templates...); err != nil {
		return err
	}

	err := cluster.Name(strings.TrimPrefix(expandName(s, shortestName), wildcard)).Check()
	if err != nil && hasTemplate(s) {
		return fmt.Errorf("%.80q, for a node named %s: %w", s, shortestName, err)
	}
	return err
}
