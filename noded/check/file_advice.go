package check

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/noded/sshd"
	"rolekey/noded/sshfiles"
	"rolekey/sshkeys"
)

// adviseOnKeyFile returns the remedy for an error of ProbeKeyFile.
func (m *Machine) adviseOnKeyFile(f sshkeys.File, err error) remedies {
	if errors.Is(err, errUnreadable) {
		return adviseOnReading(f)
	}

	dir := filepath.Dir(f.Path)
	if !errors.Is(err, sshkeys.ErrUnsafe) {
		if errors.Is(err, fs.ErrNotExist) {
			return runHere("install -d -m 755 " + safetext.QuoteWord(dir))
		}
		return m.adviseOnWrite(dir, err)
	}

	for _, path := range []string{dir, f.Path} {
		if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSymlink != 0 {
			link := safetext.QuoteWord(path)
			copied := safetext.QuoteWord(path + ".copy")
			return runHere("cp -RL "+link+" "+copied, "chmod go-rwx "+copied, "rm "+link, "mv "+copied+" "+link).addCondition("to replace the link by a copy")
		}
	}

	if folders := listUnsafeFolders(f); len(folders) > 0 {
		words := strings.Join(folders, " ")
		return runHere("chown "+safetext.QuoteWord(f.Account.Name)+" "+words, "chmod go-w "+words)
	}
	return giveAdvice("make " + f.Path + " a regular file")
}

// adviseOnReading returns commands that let f's account read its key file. They make the account the
// owner of the unreadable paths inside its home directory, and open up the permissions of the paths
// elsewhere.
func adviseOnReading(f sshkeys.File) remedies {
	var commands []string
	for _, path := range sshd.ListUnreadable(f) {
		switch word := safetext.QuoteWord(path); {
		case isWithin(path, resolvePath(f.Account.Home)):
			commands = append(commands, "chown -h "+safetext.QuoteWord(f.Account.Name+":")+" "+word, "chmod u+rX "+word)
		case path == resolvePath(f.Path):
			commands = append(commands, "chmod a+r "+word)
		default:
			commands = append(commands, "chmod a+x "+word)
		}
	}
	return runHere(commands...)
}

// adviseOnLinkedBlock returns commands that delete this cluster's lines from the key file at path. The
// commands normally search the whole file, because merging key files may have moved lines outside the
// BEGIN and END markers. If the file also has another cluster's block, the commands search only between
// this cluster's markers.
func (m *Machine) adviseOnLinkedBlock(path string) remedies {
	script := fmt.Sprintf(`/ ROLEKEY %s/d;/ rolekey:[^ ]*$/d`, m.Cluster)
	text, _ := os.ReadFile(path) // if the file is unreadable, the suggested sed command will say so
	if slices.ContainsFunc(sshfiles.ListClusters(text), func(id cluster.UUID) bool { return id != m.Cluster }) {
		script = fmt.Sprintf(`/# BEGIN ROLEKEY %s/,/# END ROLEKEY %[1]s/{%s}`, m.Cluster, script)
	}
	return runHere("sed -i --follow-symlinks '"+script+"' "+safetext.QuoteWord(path),
		"systemctl reload rolekey-noded").addCondition("to delete the cluster's lines there")
}

// listUnsafeFolders returns the shell-quoted directories above the key file f whose owner or
// permissions make sshd reject the file.
func listUnsafeFolders(f sshkeys.File) (words []string) {
	for dir := filepath.Dir(f.Path); ; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil {
			st, _ := info.Sys().(*syscall.Stat_t)
			if info.Mode().Perm()&0o022 != 0 || (st != nil && st.Uid != 0 && int(st.Uid) != f.Account.UID) {
				words = append(words, safetext.QuoteWord(dir))
			}
		}
		if dir == f.Account.Home || dir == filepath.Dir(dir) {
			return words
		}
	}
}

// adviseOnWrite returns the remedy for err, which occurred when writing in the directory dir.
func (m *Machine) adviseOnWrite(dir string, err error) remedies {
	var attribute *attributeError
	var at *fs.PathError
	switch {
	case errors.As(err, &attribute):
		return runHere("chattr -" + attribute.flag + " " + safetext.QuoteWord(attribute.path))
	case errors.Is(err, errMountPoint) && errors.As(err, &at):
		file := safetext.QuoteWord(at.Path)
		copied := safetext.QuoteWord(at.Path + ".copy")
		return runHere("cp -p "+file+" "+copied, "umount "+file, "mv -b "+copied+" "+file, restartNoded).addCondition("if you will not mount it again")
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return giveAdvice("free space or inodes on the file system of " + findExisting(dir) + "; df and df -i show which")
	case errors.Is(err, syscall.EROFS):
		own, _ := readMounts(ownMounts) // without a table, no mount is blamed
		outside, _ := readMounts(systemMounts)
		return m.adviseOnReadOnly(dir, own, outside)
	case errors.Is(err, syscall.EIO), errors.Is(err, syscall.EUCLEAN):
		return adviseOnFailedDisk()
	case errors.Is(err, syscall.EACCES), errors.Is(err, syscall.EPERM):
		return giveAdvice("let noded change " + dir + ". If SELinux or AppArmor denies it, journalctl -g denied names the rule")
	}

	return giveAdvice("correct what the error says about " + dir)
}

// adviseOnReadOnly returns the remedy for a dir in which a write has failed with EROFS. own and outside
// are the mount tables inside and outside noded's systemd sandbox.
//
// The sandbox is the cause only if noded's own mount is read-only. After an error, ext4 refuses all
// writes, but some kernels, such as Debian 13's, show that in no mount option.
func (m *Machine) adviseOnReadOnly(dir string, own, outside mounts) remedies {
	path := resolvePath(dir)
	switch holder := outside.findHolder(path); {
	case slices.Contains(holder.options, "emergency_ro"):
		return adviseOnFailedDisk()
	case slices.Contains(holder.options, "ro"):
		return runHere("mount -o remount,rw "+safetext.QuoteWord(holder.point), restartNoded).addCondition("unless dmesg shows that the disk fails")
	case holder.readOnly:
		return runHere("mount -o remount,bind,rw "+safetext.QuoteWord(holder.point), restartNoded)
	case !own.findHolder(path).readOnly:
		return adviseOnFailedDisk()
	case m.hasLostMount(dir):
		return runHere(restartNoded + " rolekey-masterd").addCondition("to have systemd create the directory, and open it to the daemons")
	}
	return m.openSandbox(dir)
}

// adviseOnFailedDisk returns the remedy for a file system that refuses writes although no mount forbids
// them.
func adviseOnFailedDisk() remedies {
	return remedies{
		finding.RunOnNode("", "dmesg | tail -n 50").WithCondition("to see why the file system has stopped writing"),
		finding.GiveAdvice("unmount the file system and check it with fsck; on a master candidate, first make a backup on another disk").
			WithCondition("then, if it shows errors"),
	}
}

// hasLostMount reports whether dir, which is read-only in noded's sandbox, lies in a directory that the
// unit opens by itself and that was deleted since the start. The unit's mount has ended with the
// directory. If the directory exists again, a drop-in could be the cause instead.
func (m *Machine) hasLostMount(dir string) bool {
	return slices.ContainsFunc([]string{m.Paths.StateDir(), m.Paths.LogDir()}, func(top string) bool {
		return isWithin(dir, top) && (findExisting(top) != top || len(m.listDropIns()) == 0)
	})
}

// listDropIns returns the paths of the drop-ins of noded's unit.
func (m *Machine) listDropIns() (files []string) {
	for _, top := range []string{"/etc", "/run"} {
		found, _ := filepath.Glob(filepath.Join(m.Paths.In(top+dropIns), "*.conf"))
		files = append(files, found...)
	}
	return files
}

const dropIns = "/systemd/system/rolekey-noded.service.d"

// openSandbox returns commands that add a systemd drop-in which allows noded's unit to write to dir.
// The drop-in's name starts with "zz", so that it is applied last.
func (m *Machine) openSandbox(dir string) remedies {
	var commands []string
	if findExisting(dir) != dir {
		commands = append(commands, "mkdir -p -m 700 "+safetext.QuoteWord(dir))
	}
	commands = append(commands, m.disableRestrictions(dir)...)

	lines := []string{"[Service]", "ReadWritePaths=-" + dir}
	if strings.ContainsAny(dir, " \t") {
		lines[1] = `ReadWritePaths="-` + dir + `"`
	}
	if isWithin(dir, "/root") || isWithin(dir, "/home") {
		lines = append(lines, "ProtectHome=no")
	}

	folder := m.Paths.In("/etc" + dropIns)
	return runHere(append(commands, "mkdir -p "+safetext.QuoteWord(folder), appendLines(filepath.Join(folder, "zz-writable.conf"), lines...),
		"systemctl daemon-reload", restartNoded)...)
}

// disableRestrictions returns commands that comment out restrictions in noded's systemd drop-ins. A
// line is commented out if it would override a ReadWritePaths entry for dir.
func (m *Machine) disableRestrictions(dir string) (commands []string) {
	for _, file := range m.listDropIns() {
		text, _ := os.ReadFile(file)
		for i, line := range strings.Split(string(text), "\n") {
			if restrictsFolder(line, dir) {
				commands = append(commands, fmt.Sprintf("sed -i --follow-symlinks '%ds/^/#/' %s", i+1, safetext.QuoteWord(file)))
			}
		}
	}
	return commands
}

func restrictsFolder(line, dir string) bool {
	key, value, _ := strings.Cut(line, "=")
	return slices.ContainsFunc(strings.Fields(value), func(word string) bool {
		path, _, _ := strings.Cut(strings.TrimLeft(word, "-+"), ":")
		path = filepath.Clean(path)
		switch strings.TrimSpace(key) {
		case "ReadOnlyPaths", "BindReadOnlyPaths":
			return path == dir
		case "InaccessiblePaths", "TemporaryFileSystem":
			return isWithin(dir, path)
		}
		return false
	})
}
