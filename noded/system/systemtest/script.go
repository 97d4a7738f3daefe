package systemtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Script is a fake systemctl, implemented as a shell script, for a node whose files are under Root,
// such as a node of a development cluster. It ignores the Unit fields Load, Reload, StartLimit,
// CrashesAfter and NoProcess. A service that is configured to die does so immediately, without
// DeathDelay.
type Script struct{ Root string }

// program is the format string for the fake systemctl script, which stores each unit in the files
// UNIT.conf, .state, .started and .calls in run/systemd/system. The %d is the time in microseconds that
// the machine has spent suspended. The script subtracts it from /proc/uptime to get the monotonic
// clock.
const program = `#!/bin/sh
cd "${0%%/*}/../../run/systemd/system" || exit 1
verb=$1; shift
load() {
	. "./$1.conf"; read -r state <"$1.state"; read -r started <"$1.started"
}
enter() { echo "$2" >"$1.$$" && mv "$1.$$" "$1.state"; }
start() {
	enter "$1" activating
	read -r up _ </proc/uptime
	echo $((${up%%.*}${up#*.} * 10000 - %d)) >"$1.$$" && mv "$1.$$" "$1.started"
	sleep "$start_time"
	if $dies_on_start; then enter "$1" failed; else enter "$1" active; fi
}
if [ "$verb" = show ]; then
	shift
	for unit; do
		if [ -e "$unit.conf" ]; then
			load "$unit"
			printf '%%s\n' LoadState=loaded MainPID=2 "ActiveState=$state" "CanReload=$can_reload" "InactiveExitTimestampMonotonic=$started" ''
		else
			printf '%%s\n' LoadState=not-found ActiveState=inactive ''
		fi
	done
	exit
fi
[ -e "$1.conf" ] || { echo "there is no unit $1" >&2; exit 5; }
load "$1"
case $verb in
start) start "$1" ;;
reset-failed) ;;
stop) enter "$1" inactive ;;
try-restart) [ "$state" != active ] || { echo restart >>"$1.calls"; start "$1"; } ;;
reload)
	if [ "$state$can_reload" != activeyes ] || $fails_reload; then echo "the reload of $1 has failed" >&2; exit 1; fi
	echo reload >>"$1.calls"
	sleep "$reload_time"
	! $dies_on_reload || enter "$1" inactive ;;
*) echo "unknown command $verb" >&2; exit 1 ;;
esac
`

func (s Script) locateProgram() string { return filepath.Join(s.Root, "usr/bin/systemctl") }

func (s Script) locateFile(unit, suffix string) string {
	return filepath.Join(s.Root, "run/systemd/system", unit+suffix)
}

// Install adds a unit that behaves as u specifies and is immediately active. If the unit already
// exists, only its behavior is changed.
func (s Script) Install(name string, u Unit) error {
	if err := s.writeProgram(); err != nil {
		return err
	}

	if _, err := os.Stat(s.locateFile(name, ".conf")); err != nil {
		for suffix, text := range map[string]string{".state": "active\n", ".started": "1\n", ".calls": ""} {
			if err := os.WriteFile(s.locateFile(name, suffix), []byte(text), 0o644); err != nil {
				return err
			}
		}
	}

	conf := fmt.Sprintf("can_reload=%s fails_reload=%t dies_on_reload=%t dies_on_start=%t start_time=%.3f reload_time=%.3f\n",
		map[bool]string{false: "yes", true: "no"}[u.CannotReload], u.FailsReload, u.DiesOnReload, u.DiesOnStart, u.StartTime.Seconds(), u.ReloadTime.Seconds())
	return os.WriteFile(s.locateFile(name, ".conf"), []byte(conf), 0o644)
}

func (s Script) writeProgram() error {
	if _, err := os.Stat(s.locateProgram()); err == nil {
		return nil
	}
	var boot, monotonic unix.Timespec
	if err := errors.Join(unix.ClockGettime(unix.CLOCK_MONOTONIC, &monotonic), unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot),
		os.MkdirAll(filepath.Dir(s.locateProgram()), 0o755), os.MkdirAll(s.locateFile("", ""), 0o755)); err != nil {
		return err
	}
	suspended := time.Duration(boot.Nano() - monotonic.Nano())
	return os.WriteFile(s.locateProgram(), fmt.Appendf(nil, program, suspended.Microseconds()), 0o755)
}

// CountRestarts returns how often try-restart has restarted a unit.
func (s Script) CountRestarts(name string) int { return s.countCalls(name, "restart") }

// CountReloads returns how often a unit was reloaded.
func (s Script) CountReloads(name string) int { return s.countCalls(name, "reload") }

func (s Script) countCalls(unit, verb string) int {
	text, _ := os.ReadFile(s.locateFile(unit, ".calls")) // an unknown unit has no file, which gives a count of 0
	return strings.Count(string(text), verb)
}
