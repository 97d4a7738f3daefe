package system

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"rolekey/internal/atomicfile"
)

// infoLevel is the syslog priority with which sshd logs a login.
const infoLevel = 6

// maxSettingsFile is the largest size in bytes of a configuration file of journald that is read.
const maxSettingsFile = 1 << 20

// systemdDirs are the directories with systemd's configuration. A file hides those of the same name in later ones.
var systemdDirs = []string{"/etc/systemd", "/run/systemd", "/usr/local/lib/systemd", "/usr/lib/systemd"}

// JournalSettings holds the settings with which journald drops the lines of all logins.
type JournalSettings struct {
	DropsInfo     bool // MaxLevelStore is below info
	StoresNothing bool // Storage is none
}

// ReadJournalSettings reads journald's configuration files and the kernel's command line. Like journald, it ignores
// files that it cannot read, and invalid values.
func (h *Systemd) ReadJournalSettings() (s JournalSettings) {
	for _, path := range h.listJournalFiles() {
		text, _ := atomicfile.ReadFile(path, maxSettingsFile)
		s.applyFile(string(text))
	}

	for _, word := range h.readKernelOptions() {
		name, value, _ := strings.Cut(strings.ReplaceAll(word, `"`, ""), "=")
		if strings.ReplaceAll(name, "-", "_") == "systemd.journald.max_level_store" {
			s.applyLevel(value)
		}
	}
	return s
}

// listJournalFiles returns journald's configuration files in the order in which journald applies them.
func (h *Systemd) listJournalFiles() (files []string) {
	dropIns := map[string]string{}
	for _, dir := range slices.Backward(systemdDirs) {
		if main := h.at.In(dir + "/journald.conf"); !atomicfile.Missing(main) {
			files = []string{main}
		}

		found, _ := filepath.Glob(h.at.In(dir + "/journald.conf.d/[^.]*.conf")) // the pattern is valid
		for _, path := range found {
			dropIns[filepath.Base(path)] = path
		}
	}

	for _, name := range slices.Sorted(maps.Keys(dropIns)) {
		files = append(files, dropIns[name])
	}
	return files
}

// readKernelOptions returns the words of the kernel's command line. In a container, systemd uses the arguments of
// PID 1 instead. The file is first read as PID 1 sees it, because the sandbox of noded's unit may hide it.
func (h *Systemd) readKernelOptions() []string {
	files := []string{"/proc/1/root/proc/cmdline", "/proc/cmdline"}
	if !atomicfile.Missing(h.at.In("/run/systemd/container")) {
		files = []string{"/proc/1/cmdline"}
	}

	for _, file := range files {
		if text, err := os.ReadFile(h.at.In(file)); err == nil {
			return strings.Fields(strings.ReplaceAll(string(text), "\x00", " "))
		}
	}
	return nil
}

func (s *JournalSettings) applyFile(text string) {
	section := ""
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		switch {
		case strings.HasPrefix(name, "["):
			section = name
		case section != "[Journal]":
		case name == "MaxLevelStore":
			s.applyLevel(value)
		case name == "Storage" && slices.Contains([]string{"none", "auto", "volatile", "persistent"}, value):
			s.StoresNothing = value == "none"
		}
	}
}

func (s *JournalSettings) applyLevel(value string) {
	if level, ok := parseLevel(value); ok {
		s.DropsInfo = level < infoLevel
	}
}

// parseLevel parses the name or the number of a syslog priority.
func parseLevel(text string) (level int, ok bool) {
	names := []string{"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"}
	level, err := strconv.Atoi(text)
	if err != nil {
		level = slices.Index(names, text)
	}
	return level, level >= 0 && level < len(names)
}
