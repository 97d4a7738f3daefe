package grants

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// The templates in names, subjects and files.
const (
	TemplateName      = "{name}"       // the name of the node or person
	TemplateShortName = "{short_name}" // the node's name up to the first dot
	TemplateAddresses = "{addresses}"  // its addresses: in a file separated by spaces, in names one by one
)

// shortestName stands for the name of a node where only the text around it is checked.
const shortestName = "n"

// ShortenName returns what replaces TemplateShortName for a node with this name.
func ShortenName(name string) string {
	short, _, _ := strings.Cut(name, ".")
	return short
}

// expandName replaces TemplateName and TemplateShortName. No name contains a template.
func expandName(text, name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, TemplateName, name), TemplateShortName, ShortenName(name))
}

func hasTemplate(text string) bool { return strings.ContainsAny(text, "{}") }

// isComposedName reports whether an element of Certificate.Names has a template, and is more or
// less than the node's name or addresses.
func isComposedName(s string) bool {
	return hasTemplate(s) && s != TemplateName && s != TemplateAddresses
}

// braces matches a template, or what is left of one that lacks a brace.
var braces = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\{[^{}]*\}?|\}`) })

// checkTemplates checks that every brace in text belongs to one of the allowed templates.
func checkTemplates(text string, allowed ...string) error {
	for _, found := range braces().FindAllString(text, -1) {
		switch {
		case slices.Contains(allowed, found):
		case found == TemplateAddresses:
			return fmt.Errorf("%s is possible only as a whole element of names", found)
		case found == TemplateShortName:
			return fmt.Errorf("only nodes have a %s; the person is %s", found, TemplateName)
		case found == text:
			return fmt.Errorf("unknown template %.80q; %s", found, hint(found, allowed...))
		default:
			return fmt.Errorf("unknown template %.80q in %.80q; %s", found, text, hint(found, allowed...))
		}
	}
	return nil
}

// HasTemplates reports whether the item is a file in which nodes replace the templates.
func (i *Item) HasTemplates() bool { return i.File != "" && !i.Verbatim }

// FindVariable returns the first template in the text of the grant's file that is written like a
// variable of a shell, such as ${name}, or "". Nodes would replace it, and leave the dollar sign.
func (g *Grant) FindVariable(text []byte) string {
	templates := []string{TemplateName, TemplateAddresses}
	if g.ShortName {
		templates = append(templates, TemplateShortName)
	}
	for _, template := range templates {
		if bytes.Contains(text, []byte("$"+template)) {
			return "$" + template
		}
	}
	return ""
}

// Render replaces the templates in the text of the item's file.
func (i *Item) Render(text string, l *List) string {
	addresses := make([]string, len(l.Addresses))
	for n, a := range l.Addresses {
		addresses[n] = a.String()
	}
	pairs := []string{TemplateName, string(l.Name), TemplateAddresses, strings.Join(addresses, " ")}
	if i.ShortName {
		pairs = append(pairs, TemplateShortName, ShortenName(string(l.Name)))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
