package main

import (
	"go/ast"
	"strings"

	"rolekey/cluster/settings"
	"rolekey/tools/console"
)

func buildSettings(src source) *page {
	p := startReference("settings", "Cluster settings", `These settings apply to the whole cluster. Each one is
an option of "gnt-cluster modify", for example --map-lease=5m, and "gnt-cluster info" shows the current
values. Unless stated otherwise, you can also choose a setting when you create the cluster, and only
root on the master can change it.`)
	for _, e := range p.describeSettings(src) {
		p.addHeading(e.name, "=")
		p.addText(e.text)
	}
	return p
}

func (p *page) describeSettings(src source) (all []entry) {
	comments := readSettingComments(src)
	for _, s := range settings.List() {
		p.requireText(entry{s.Flag, comments[s.Flag]})
		text := makeSentence(s.Help) + " " + comments[s.Flag] + "\n" + describeValues(s)
		if !s.IsIn(settings.InInit) {
			text += " You can set it only after creating the cluster."
		}
		all = append(all, entry{s.Flag, strings.TrimSpace(text + remoteAccess[s.RAPI])})
	}
	return sortEntries(all)
}

var remoteAccess = map[settings.Access]string{
	settings.MayLower:  " Users of the remote API with write permission can lower it.",
	settings.MayChange: " Users of the remote API with write permission can change it.",
}

// readSettingComments returns the doc comment of each cluster setting, indexed by the name of the
// setting's command-line flag.
func readSettingComments(src source) map[string]string {
	comments := map[string]string{}
	for _, v := range src.listValues("cluster/settings") {
		for n := range ast.Preorder(v.expr) {
			if field, ok := n.(*ast.KeyValueExpr); ok && readName(field.Key) == "Flag" {
				comments[readString(field.Value)] = v.comment
			}
		}
	}
	return comments
}

func describeValues(s *settings.Setting) string {
	var values string
	switch {
	case s.Kind == settings.Text:
		return "It is not set by default."
	case s.Kind == settings.Word:
		values = `"` + strings.Join(s.Words, `", "`) + `"`
	case s.Kind == settings.Switch:
		values = `"yes", "no"`
	case s.Max == settings.Value{}:
		return "" // the range depends on another setting, and the help states it
	default:
		values = quoteValue(s, s.Min) + " to " + quoteValue(s, s.Max)
	}
	return "Values: " + values + ". Default: " + quoteValue(s, s.Default) + "."
}

func quoteValue(s *settings.Setting, v settings.Value) string {
	if s.IsDuration() {
		return `"` + console.FormatDuration(v.Duration()) + `"`
	}
	return `"` + s.Format(v) + `"`
}
