package system

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Recognizing Ganeti's processes
//
// Ganeti starts its daemons over ssh, and the daemons start instances (virtual machines). So both run
// in the systemd scope of an SSH session. Nevertheless, they are services of the machine, whoever
// opened that session. Instances detach from ganeti-noded and outlive it, so ancestry is not enough:
// each kind of process is recognized by its PID file, executable or root directory, and never by its
// name.

const (
	ganetiNoded   = "/usr/sbin/ganeti-noded"
	ganetiChroots = "/run/ganeti/chroot-hypervisor/"
	maxPIDFile    = 32
)

// ganetiPIDFiles are glob patterns for the PID files that Ganeti's processes keep open and locked.
var ganetiPIDFiles = []string{
	"/run/ganeti/ganeti-*.pid",
	"/run/ganeti/kvm-hypervisor/pid/*",
	"/run/ganeti/xen-hypervisor/migration/*",
	"/run/ganeti/import-export/*/pid",
}

// programRule matches the file that a process executes, and its command line.
type programRule struct{ file, title *regexp.Regexp }

func newProgramRule(file, title string) programRule {
	return programRule{regexp.MustCompile(`^(?:` + file + `)(?: \(deleted\))?$`), regexp.MustCompile(title)}
}

// ganetiPrograms are the rules for recognizing Ganeti's processes that have no PID file, or have not
// written it yet.
var ganetiPrograms = sync.OnceValue(func() []programRule {
	return []programRule{
		newProgramRule(`/usr/lib/ganeti/[^/]+/usr/sbin/ganeti-(confd|kvmd|luxid|metad|mond|wconfd)`, ``),
		// Also match the processes for requests and jobs, which outlive a restart of their daemon.
		newProgramRule(`/usr/bin/python3[.\d]*`, `^\S+ (/usr/sbin/ganeti-(noded|rapi)|/usr/share/ganeti/\S+/jqueue/exec\.py)( |$)`),
		newProgramRule(`/usr/bin/(qemu-system-[^/]+|kvm)`, ` -pidfile (/var)?/run/ganeti/kvm-hypervisor/pid/`),
		// Each Xen domain has a monitor process (xl), and may have a device model (QEMU).
		newProgramRule(`/usr/lib/xen[^/]*/bin/xl|/usr/sbin/xl`, ` (create|migrate-receive)( |$)`),
		newProgramRule(`/usr/(bin/|libexec/xen-|lib/xen[^/]*/bin/)qemu-[^/]+`, ` -xen-domid \d`),
		newProgramRule(`/usr/bin/lxc-start`, ``),
		// The GlusterFS client serves the disks of Ganeti's instances.
		newProgramRule(`/usr/sbin/glusterfsd?`, ` (/var)?/run/ganeti/gluster/`),
	}
})

// OmitGaneti returns the list without Ganeti's daemons and instances, and without their descendants. It
// does so only if Ganeti is installed below the given root directory. That directory is "/" except in
// tests.
func (d ProcDir) OmitGaneti(root string, list []Process) []Process {
	root = strings.TrimSuffix(root, "/")
	if _, err := os.Lstat(root + ganetiNoded); err != nil || len(list) == 0 {
		return list
	}

	recorded := d.readGanetiPIDs(root)
	omitted := map[int]bool{}
	for _, p := range list {
		if !omitted[p.PID] && (recorded[p.PID] || d.runsGanetiProgram(root, p) || d.isInGanetiChroot(root, p)) {
			for _, member := range append(Descendants(p.PID, list), p) {
				omitted[member.PID] = true
			}
		}
	}

	return slices.DeleteFunc(slices.Clone(list), func(p Process) bool { return omitted[p.PID] })
}

// readGanetiPIDs returns the set of PIDs in Ganeti's PID files. A PID is included only if its process
// has the file open, because the PID in a stale file may have been reused.
func (d ProcDir) readGanetiPIDs(root string) map[int]bool {
	pids := map[int]bool{}
	for _, pattern := range ganetiPIDFiles {
		files, _ := filepath.Glob(root + pattern) // Glob fails only for a malformed pattern
		for _, file := range files {
			if pid, info := readPIDFile(file); pid > 1 && d.hasOpen(pid, info) {
				pids[pid] = true
			}
		}
	}
	return pids
}

// readPIDFile returns the PID stored in file, and the file's metadata. The PID is 0 unless file is a
// small regular file that contains a number.
func readPIDFile(file string) (int, os.FileInfo) {
	info, err := os.Lstat(file)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxPIDFile {
		return 0, nil
	}
	text, _ := os.ReadFile(file) // ignore errors: the process may have just removed the file
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return pid, info
}

// hasOpen reports whether the process pid has file open. It calls stat(2) only on descriptors with a
// matching file name, because stat can block on other files, such as the disk of a virtual machine.
func (d ProcDir) hasOpen(pid int, file os.FileInfo) bool {
	entries, _ := os.ReadDir(d.File(pid, "fd")) // empty if the process has exited
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		link := d.File(pid, "fd/"+e.Name())
		if target, _ := os.Readlink(link); filepath.Base(target) != file.Name() {
			return false
		}
		open, err := os.Stat(link)
		return err == nil && os.SameFile(open, file)
	})
}

func (d ProcDir) runsGanetiProgram(root string, p Process) bool {
	exe, _ := os.Readlink(d.File(p.PID, "exe")) // on an error exe is "", which matches no rule
	return slices.ContainsFunc(ganetiPrograms(), func(r programRule) bool {
		return r.file.MatchString(strings.TrimPrefix(exe, root)) && r.title.MatchString(p.Title)
	})
}

func (d ProcDir) isInGanetiChroot(root string, p Process) bool {
	theirs, _ := os.Readlink(d.File(p.PID, "root"))
	return strings.HasPrefix(theirs, root+ganetiChroots)
}
