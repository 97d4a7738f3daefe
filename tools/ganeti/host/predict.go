package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tools/ganeti"
)

const (
	clientConfigFile = "/etc/ssh/ssh_config"
	maxIncludeDepth  = 16 // ssh's own limit for nested Include directives
)

// PredictPins implements ganeti.Machine.
func (l *Local) PredictPins(ctx context.Context) (obstacles []ganeti.Obstacle, err error) {
	self, _, err := l.ReadNames()
	if err != nil {
		return nil, err
	}

	if obstacles, err = l.tryPin(ctx, self); err != nil {
		return nil, fmt.Errorf("try a pin with root's ssh: %w", err)
	}

	if key := l.readHostKey(); key != "" {
		if err := l.checkHostKey(ctx, key); err != nil {
			obstacles = append(obstacles, ganeti.Obstacle{
				Text:      "its sshd does not present the host key " + ownHostKey + ": " + err.Error(),
				Uncertain: !errors.Is(err, errOtherHostKey),
				Remedy: "add 'HostKey " + strings.TrimSuffix(ownHostKey, ".pub") +
					"' to sshd_config or its template, allow ssh-ed25519 in HostKeyAlgorithms, and reload sshd",
			})
		}
	}

	// Ignore the error. An unresponsive noded is already reported by Inspect.
	reply, _ := l.runNodedCheck(ctx)
	for _, f := range reply.Findings {
		if f.Severity == rpc.CheckError {
			obstacles = append(obstacles, ganeti.Obstacle{Text: f.Text, Remedy: f.Remedy, Uncertain: true})
		}
	}

	return obstacles, nil
}

// tryPin tests whether root's ssh would apply pinned host keys, and returns an obstacle if not. It runs
// "ssh -G" on a temporary copy of the ssh configuration to which it adds a dummy pin.
func (l *Local) tryPin(ctx context.Context, node cluster.Name) ([]ganeti.Obstacle, error) {
	// A SendEnv line with this marker shows whether ssh reads the file at all. SendEnv values
	// accumulate, so no earlier line can override it.
	const marker = "ROLEKEY_PINS"
	dir, err := os.MkdirTemp("", "rolekey-pins-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	trial := pin{node: node, hosts: []string{"*"}, keys: []string{"AAAA"}}
	c := &configCopy{Local: l, dir: dir, pins: string(renderPins([]pin{trial})) + "\tSendEnv " + marker + "\n"}
	top := c.writeFile("Include " + quoteValue(l.inRootSSH("config")) + " " + quoteValue(c.copyFile(l.layout.In(clientConfigFile), 0)) + "\n")

	settings, err := evaluateConfig(ctx, "-F", top, string(node))
	switch err = errors.Join(c.err, err); {
	case err != nil || trial.isInForce(settings):
		return nil, err
	case !settings.hasValue("sendenv", marker):
		return []ganeti.Obstacle{{
			Text:   "root's ssh does not read " + filepath.Dir(pinsFile) + ", so it would use neither Rolekey's key nor the pins",
			Remedy: "put 'Include " + filepath.Dir(pinsFile) + "/*.conf' at the beginning of " + clientConfigFile + ", and of its template",
		}}, nil
	}
	return []ganeti.Obstacle{{
		Text:   "root's ssh would ignore the pins, because it reads a line with HostKeyAlgorithms or KnownHostsCommand first",
		Remedy: "move that line behind the Include in " + clientConfigFile + ", or keep it from applying to the nodes",
	}}, nil
}

// configCopy copies ssh's configuration files to a temporary directory.
type configCopy struct {
	*Local
	dir   string
	pins  string // the content of pinsFile in the copy
	count int
	err   error
}

func (c *configCopy) writeFile(text string) (path string) {
	c.count++
	path = filepath.Join(c.dir, fmt.Sprint(c.count))
	c.err = errors.Join(c.err, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// copyFile copies the ssh configuration file at path and, recursively, the files that it includes. It
// rewrites the Include lines to refer to the copies, and returns the path of the new file.
func (c *configCopy) copyFile(path string, depth int) string {
	if path == c.layout.In(pinsFile) {
		return c.writeFile(c.pins)
	}

	var text strings.Builder
	for line := range strings.Lines(string(readThroughLinks(path))) {
		setting, _, _ := strings.Cut(line, " #")
		words := strings.Fields(strings.Replace(setting, "=", " ", 1))
		if len(words) < 2 || !strings.EqualFold(words[0], "include") || depth >= maxIncludeDepth {
			text.WriteString(line)
			continue
		}

		for _, pattern := range words[1:] {
			for _, file := range c.expandInclude(strings.Trim(pattern, `"'`)) {
				text.WriteString("Include " + quoteValue(c.copyFile(file, depth+1)) + "\n")
			}
		}
	}

	return c.writeFile(text.String())
}

// expandInclude returns the files that a pattern would match if pinsFile existed.
func (c *configCopy) expandInclude(pattern string) []string {
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(c.layout.In("/etc/ssh"), pattern)
	}
	files, _ := filepath.Glob(pattern) // an invalid pattern matches nothing
	if ok, _ := filepath.Match(filepath.Clean(pattern), c.layout.In(pinsFile)); ok {
		files = append(files, c.layout.In(pinsFile))
	}
	slices.Sort(files)
	return slices.Compact(files)
}
