package selinux

import (
	"context"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// LabelNew gives a file or folder that the caller has just made the label that the policy wants.
// The kernel gives it that of its folder, which is wrong for ~/.ssh, for example.
//
// Nothing changes if the folder itself differs from the policy: an administrator has then used
// chcon(1), and what is inherited is what works.
//
// A failure is not returned, because it must not stop a change of keys. FindProblems reports the
// label that results.
func LabelNew(path string) {
	if Enabled() {
		labelAs(path, path)
	}
}

// LabelReplacement is LabelNew for a temporary file that is about to be renamed to path. If it has
// inherited the type that path has, no program is started.
func LabelReplacement(temp, path string) {
	if !Enabled() {
		return
	}
	inherited, _ := readLabel(temp)
	if old, err := readLabel(path); err != nil || old.typeName() != inherited.typeName() {
		labelAs(temp, path)
	}
}

// labelAs gives file the label that the policy wants for path.
func labelAs(file, path string) {
	info, err := os.Lstat(file)
	if err != nil {
		return
	}
	kind := "file"
	if info.IsDir() {
		kind = "dir"
	}
	if want, differs := compareLabel(file, path, kind); differs {
		folder, err := filepath.EvalSymlinks(filepath.Dir(path))
		if _, custom := compareLabel(folder, folder, "dir"); err == nil && !custom {
			_ = unix.Lsetxattr(file, attribute, append([]byte(want), 0), 0)
		}
	}
}

// compareLabel returns the label that the policy wants for path, and whether file is known to have
// another type.
func compareLabel(file, path, kind string) (want label, differs bool) {
	have, err := readLabel(file)
	if err != nil {
		return "", false
	}
	want, err = lookUpLabel(context.Background(), path, kind)
	return want, err == nil && want.typeName() != "" && want.typeName() != have.typeName()
}
