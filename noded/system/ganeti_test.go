package system

import (
	"os"
	"path/filepath"
	"testing"
)

// placeEntry makes a file with a text, or with link a symbolic link to it.
func placeEntry(t *testing.T, path, text string, link bool) {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil && link {
		err = os.Symlink(text, path)
	} else if err == nil {
		err = os.WriteFile(path, []byte(text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestOmitGaneti(t *testing.T) {
	const kvmFile = "/run/ganeti/kvm-hypervisor/pid/web"
	for name, c := range map[string]struct {
		exe, title, chroot string
		file, pid          string // a PID file, and its text
		open, omitted      bool
	}{
		"daemon":             {file: "/run/ganeti/ganeti-noded.pid", pid: "7\n", open: true, omitted: true},
		"KVM":                {file: kvmFile, pid: "7\n", open: true, omitted: true},
		"export":             {file: "/run/ganeti/import-export/export-1/pid", pid: "7\n", open: true, omitted: true},
		"stale file":         {file: kvmFile, pid: "7\n"},
		"reader of the file": {file: kvmFile, pid: "70\n", open: true},
		"broken file":        {file: kvmFile, pid: "7 up", open: true},
		"upgraded daemon":    {exe: "/usr/lib/ganeti/3.0/usr/sbin/ganeti-luxid (deleted)", omitted: true},
		"orphaned request":   {exe: "/usr/bin/python3.11", title: "/usr/bin/python3 /usr/sbin/ganeti-noded -b 192.0.2.1", omitted: true},
		"orphaned job":       {exe: "/usr/bin/python3.13", title: "/usr/bin/python3 /usr/share/ganeti/3.1/ganeti/jqueue/exec.py 12", omitted: true},
		"command of Ganeti":  {exe: "/usr/bin/python3.11", title: "/usr/bin/python3 /usr/sbin/gnt-job watch 12"},
		"title alone":        {exe: "/usr/bin/sleep", title: "/usr/bin/python3 /usr/sbin/ganeti-noded"},
		"name alone":         {exe: "/tmp/usr/lib/ganeti/3.0/usr/sbin/ganeti-luxid", title: "ganeti-luxid"},
		"starting KVM":       {exe: "/usr/bin/qemu-system-x86_64", title: "kvm -name web -pidfile /var" + kvmFile, omitted: true},
		"other KVM":          {exe: "/usr/bin/qemu-system-x86_64", title: "kvm -pidfile /root/pid"},
		"Xen's monitor":      {exe: "/usr/lib/xen-4.17/bin/xl", title: "xl create /etc/xen/web", omitted: true},
		"Xen's devices":      {exe: "/usr/libexec/xen-qemu-system-i386", title: "qemu -xen-domid 3", omitted: true},
		"Xen's console":      {exe: "/usr/lib/xen-4.17/bin/xl", title: "xl console web"},
		"LXC":                {exe: "/usr/bin/lxc-start", omitted: true},
		"Gluster":            {exe: "/usr/sbin/glusterfsd", title: "glusterfs --volfile-id=gv0 /var/run/ganeti/gluster/gv0", omitted: true},
		"chroot":             {chroot: ganetiChroots + "web", omitted: true},
	} {
		t.Run(name, func(t *testing.T) {
			d, root := ProcDir(t.TempDir()), t.TempDir()
			placeEntry(t, d.File(7, "exe"), root+c.exe, true)
			placeEntry(t, d.File(7, "root"), root+c.chroot, true)
			if c.file != "" {
				placeEntry(t, root+c.file, c.pid, false)
			}
			if c.open {
				placeEntry(t, d.File(7, "fd/3"), root+c.file, true)
			}
			list := []Process{{ProcessID: ProcessID{PID: 5}}, {ProcessID: ProcessID{PID: 6}, Parent: 8}, {ProcessID: ProcessID{PID: 7}, Parent: 5, Title: c.title}, {ProcessID: ProcessID{PID: 8}, Parent: 7}}
			if got := d.OmitGaneti(root, list); len(got) != len(list) {
				t.Errorf("without Ganeti, only %+v are left", got)
			}
			placeEntry(t, root+ganetiNoded, "", false)
			want := len(list)
			if c.omitted {
				want = 1
			}
			if got := d.OmitGaneti(root, list); len(got) != want || got[0].PID != 5 {
				t.Errorf("%+v are left, want the first %d", got, want)
			}
		})
	}
}
