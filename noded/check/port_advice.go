package check

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"rolekey/internal/safetext"
)

// move is a proposal to change an endpoint's port to a free one.
type move struct {
	endpoint
	to uint16
}

// otherPorts holds the first alternative to suggest for a conflicting port, keyed by daemon and
// setting. Where a new installation has to avoid Ganeti's ports, it uses these same alternatives.
var otherPorts = map[[2]string]uint16{
	{"noded", "noded"}: 1821, {"masterd", "masterd"}: 1822, {"noded", "gossip"}: 1823,
	{"noded", metricsKey}: 1824, {"masterd", metricsKey}: 1825, {"masterd", "rapi"}: 5081,
}

// planMoves chooses a free port for each setting with a conflict.
func planMoves(conflicts []conflict, all []endpoint, table *socketTable) (moves []move) {
	used := map[uint16]bool{}
	for _, e := range all {
		used[e.number] = true
	}
	for _, s := range table.sockets {
		used[s.Local.Port()] = true
	}

	for _, c := range conflicts {
		if slices.ContainsFunc(moves, func(m move) bool { return m.hasSetting(c.endpoint) }) {
			continue
		}

		to := otherPorts[[2]string{c.daemon, c.key}]
		for used[to] {
			to += 10
		}
		used[to] = true
		moves = append(moves, move{c.endpoint, to})
	}

	return moves
}

func (e endpoint) hasSetting(o endpoint) bool { return e.daemon == o.daemon && e.key == o.key }

// adviseOnPort returns the remedy for the port conflict c. The parameter moves holds the proposed
// new ports.
//
// The [ports] table of noded.toml takes effect only at the moment when the machine becomes a node. So
// the remedy edits that table only if the machine is not a node yet. A single command then changes all
// conflicting ports in the table.
func (m *Machine) adviseOnPort(c conflict, moves []move) remedies {
	switch {
	case c.key == metricsKey:
		return m.moveMetrics(moves[slices.IndexFunc(moves, func(to move) bool { return to.hasSetting(c.endpoint) })])
	case !m.isMember():
		return m.movePorts(slices.DeleteFunc(slices.Clone(moves), func(to move) bool { return to.key == metricsKey }))
	case c.ganeti || c.holder.pid <= 1:
		return giveAdvice("free the port, or give this node others: gnt-node remove on the master (not if this machine " +
			"is a copy of a node that runs), noded leave --yes and the remedy of noded check here, then add it again")
	}
	return runHere(fmt.Sprint("ps -f -p ", c.holder.pid)).addCondition("a node keeps its ports, so give this program another one if it can be stopped")
}

// moveMetrics returns commands that change a daemon's metrics port and restart the daemon. They insert
// the setting as the first line of the configuration file, so that it is outside any TOML table.
func (m *Machine) moveMetrics(to move) remedies {
	file, restart := m.findConfig(to.daemon)
	setting := fmt.Sprintf("%s = %q", metricsKey, netip.AddrPortFrom(to.addresses[0], to.to))
	commands := []string{fmt.Sprintf("sed -i --follow-symlinks -e '1i %s' -e '/^ *%s *=/d' %s", setting, metricsKey, safetext.QuoteWord(file)), restart}
	if info, err := os.Stat(file); err != nil || info.Size() == 0 {
		commands = append([]string{"echo >>" + safetext.QuoteWord(file), "chmod a+r " + safetext.QuoteWord(file)}, commands...)
	}
	return runHere(commands...)
}

// otherTableForm matches unusual ways of writing the [ports] table in TOML, which the sed command from
// movePorts cannot edit.
var otherTableForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^\s*("?ports"?\s*[.=]|\[\s+ports|\[ports\s|\["ports)|^[ \t]+\[ports`)
})

// movePorts returns a command that writes the new ports in moves to noded.toml and restarts noded. The
// command is safe to run more than once. If the file's [ports] table has a form that the command cannot
// edit, movePorts returns instructions instead.
func (m *Machine) movePorts(moves []move) remedies {
	file := m.Paths.NodedConfig()
	var settings, edits []string
	for _, to := range moves {
		settings = append(settings, fmt.Sprintf("%s = %d", to.key, to.to))
		edits = append(edits, fmt.Sprintf(`-e '/^\s*%s\s*=/d' -e '/^\[ports]/a %s = %d'`, to.key, to.key, to.to))
	}
	if text, _ := os.ReadFile(file); otherTableForm().Match(text) {
		return giveAdvice(fmt.Sprintf("set %s in the table ports of %s", strings.Join(settings, " and "), file)).addStep(restartNoded)
	}
	return runHere(
		fmt.Sprintf(`f=%s; grep -qs '^\[ports]' "$f" || printf '\n[ports]\n' >>"$f"; sed -i --follow-symlinks %s "$f" && %s`,
			safetext.QuoteWord(file), strings.Join(edits, " "), restartNoded))
}

// adviseOnAddress returns the remedy for an address that the machine does not have.
func (m *Machine) adviseOnAddress(e endpoint) remedies {
	file, restart := m.findConfig(e.daemon)
	key := "addresses"
	if e.key == metricsKey {
		key = metricsKey
	}
	return giveAdvice(fmt.Sprintf("set %s in %s to what this machine has (see ip address)", key, file)).addStep(restart)
}

// findConfig returns the path of a daemon's configuration file, and the command that restarts the
// daemon.
func (m *Machine) findConfig(daemon string) (file, restart string) {
	if daemon == "masterd" {
		return m.Paths.MasterdConfig(), restartMasterd
	}
	return m.Paths.NodedConfig(), restartNoded
}
