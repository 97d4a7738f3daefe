package access

import (
	"path/filepath"
	"slices"
	"strings"
)

// sudoConfs lists the places of sudo.conf(5): the usual one, that of distributions which keep their
// defaults in /usr/etc, and that of a sudo which was built from source.
var sudoConfs = []string{"/etc/sudo.conf", "/usr/etc/sudo.conf", "/usr/local/etc/sudo.conf"}

// standardPolicies lists where sudo and sudo-rs look for their rules unless sudo.conf names another file.
// Of each list, only the first file that exists is used.
var standardPolicies = [][]string{
	{"/etc/sudoers", "/usr/etc/sudoers"},
	{"/etc/sudoers-rs"},
	{"/usr/local/etc/sudoers"},
}

// otherPlugins lists the plugins that come with sudo and do not decide who may run commands.
var otherPlugins = []string{"sudoers_io", "sudoers_audit", "audit_json", "python_io", "python_audit", "python_approval"}

// The syntax of sudo.conf(5).
var (
	sudoConfComment      = compileOnce(`#.*`)
	sudoConfContinuation = compileOnce(`\\\r?\n[ \t]*`)
)

// listPolicyFiles returns the sudoers files at which a policy may start. It keeps the standard files even if
// sudo.conf names another, because sudo-rs ignores sudo.conf.
func (p *privileges) listPolicyFiles() (files []string) {
	policies := slices.Clone(standardPolicies)
	for _, conf := range sudoConfs {
		policies = append(policies, p.readSudoConf(conf)...)
	}

	for _, paths := range policies {
		if path := p.findFirst(paths...); !slices.Contains(files, path) {
			files = append(files, path)
		}
	}
	return files
}

// findFirst returns the first of paths that may exist, or else the first one.
func (p *privileges) findFirst(paths ...string) string {
	return paths[max(slices.IndexFunc(paths, p.mayExist), 0)]
}

// readSudoConf returns the list of files in each argument sudoers_file of the sudo.conf at path. If a
// plugin may replace sudoers, it records that in p.uncertainty.
func (p *privileges) readSudoConf(path string) (policies [][]string) {
	text, _ := p.readFile(path)
	text = sudoConfContinuation().ReplaceAllString(sudoConfComment().ReplaceAllString(text, ""), "")

	var plugins []string
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 3 || !strings.EqualFold(words[0], "Plugin") {
			continue
		}

		if !slices.Contains(otherPlugins, words[1]) {
			plugins = append(plugins, words[1])
		}
		for _, argument := range words[3:] {
			if list, ok := strings.CutPrefix(argument, "sudoers_file="); ok {
				policies = append(policies, strings.Split(list, ":"))
			}
		}
	}

	// sudo loads only one policy plugin. So beside sudoers_policy, an unknown plugin is of another kind.
	if len(plugins) > 0 && !slices.Contains(plugins, "sudoers_policy") {
		p.noteUncertainty("sudo has the plugin " + plugins[0])
	}
	if slices.ContainsFunc(slices.Concat(policies...), func(file string) bool { return !filepath.IsAbs(file) }) {
		p.noteUncertainty("sudoers_file in " + path + " is not an absolute path")
	}
	return policies
}
