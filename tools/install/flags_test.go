package install

import (
	"strings"
	"testing"
)

// TestMakeHonoursFlags: a packager's flags reach go build, from the environment and from make's
// command line, and the program keeps its version.
func TestMakeHonoursFlags(t *testing.T) {
	const own = "-s -w -X rolekey/internal/buildinfo.version=1.2"
	dir := t.TempDir()
	in(t, "../..", "cp", "--parents", "Makefile", "tools/install/install.mk", "tools/install/gobuild.sh", dir)
	in(t, dir, "sh", "-c", `mkdir bin; echo 'echo "$CGO_ENABLED|$GOFLAGS|$3"' >go.sh`)
	for _, c := range []struct{ settings, cgo, goFlags, linkFlags string }{
		{"", "0", "", ""},
		{"GOFLAGS='-mod=vendor -buildmode=pie'", "0", " -mod=vendor -buildmode=pie", ""},
		{"GOFLAGS=-ldflags=-w=false", "0", " -ldflags=-w=false", " '-w=false'"},
		{`LDFLAGS="-X 'main.a=b c' -s=false"`, "0", "", " '-X' 'main.a=b c' '-s=false'"},
		{"LDFLAGS='-Wl,-z,relro -flto=auto -specs=/x'", "0", "", ""},
		{"LDFLAGS='-Wl,-z,relro -B 0x12 -extldflags -static' CGO_ENABLED=1", "1", "", " -linkmode=external -extldflags '-Wl,-z,relro -static' '-B' '0x12'"},
	} {
		const build = " make -s programs GO='sh go.sh' VERSION=1.2 "
		want := strings.Join([]string{c.cgo, "-buildvcs=false -trimpath" + c.goFlags, own + c.linkFlags}, "|")
		for _, command := range []string{c.settings + build, build + c.settings} {
			if got := in(t, dir, "sh", "-c", "unset GOFLAGS LDFLAGS CGO_ENABLED MAKEFLAGS; "+command); got != want {
				t.Errorf("%s:\n got %s\nwant %s", command, got, want)
			}
		}
	}
}
