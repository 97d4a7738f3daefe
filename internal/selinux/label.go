package selinux

import (
	"context"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// LabelNew gives a newly created file or directory the SELinux label that the policy specifies for it.
// By default a new file inherits the label of its parent directory, which is wrong for ~/.ssh, for
// example.
//
// LabelNew does nothing if the parent's own label differs from the policy. In that case an
// administrator has used chcon(1), and the inherited label is the one that works.
//
// Errors are ignored, because they must not prevent the caller from updating key files. If the
// resulting label is wrong, FindProblems reports it.
func LabelNew(path string) {
	if Enabled() {
		labelAs(path, path)
	}
}

// LabelReplacement is like LabelNew, but labels the temporary file temp, which is about to be renamed
// to path. If temp already has the same SELinux type as path, it does nothing, which avoids running an
// external program.
func LabelReplacement(temp, path string) {
	if !Enabled() {
		return
	}
	inherited, _ := readLabel(temp)
	if old, err := readLabel(path); err != nil || old.typeName() != inherited.typeName() {
		labelAs(temp, path)
	}
}

// labelAs relabels the given file with the SELinux label that the policy specifies for the argument
// path. It does nothing if the parent directory of that path has a label that differs from the policy.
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

// compareLabel returns the SELinux label that the policy specifies for the argument path. It also
// reports whether the given file currently has a different SELinux type. That second result is false if
// either label cannot be determined.
func compareLabel(file, path, kind string) (want label, differs bool) {
	have, err := readLabel(file)
	if err != nil {
		return "", false
	}
	want, err = lookUpLabel(context.Background(), path, kind)
	return want, err == nil && want.typeName() != "" && want.typeName() != have.typeName()
}
