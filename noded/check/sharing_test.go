package check

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/noded/sshfiles"
	_ "rolekey/tests/harness/seeded"
)

func TestExplainSharing(t *testing.T) {
	const disk = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"
	for name, c := range map[string]struct{ mounts, want string }{
		"one disk":              {disk, ""},
		"sandbox":               {disk + "2 1 8:1 /root /root rw - ext4 /dev/sda1 rw\n3 2 8:1 /root/.ssh /root/.ssh rw - ext4 /dev/sda1 rw\n", ""},
		"home behind a tmpfs":   {disk + "2 1 0:9 /dir /root ro - tmpfs tmpfs rw\n3 2 8:1 /root /root rw - ext4 /dev/sda1 rw\n", ""},
		"partition":             {disk + "2 1 8:2 / /root rw - xfs /dev/sda2 rw\n3 2 8:2 /.ssh /root/.ssh rw - xfs /dev/sda2 rw\n", ""},
		"subvolume":             {disk + "2 1 0:40 /@root /root rw - btrfs /dev/sdb rw,subvol=/@root\n", ""},
		"container":             {disk + "2 1 8:2 /n1/root /root rw - xfs /dev/sda2 rw\n3 1 8:2 /n1/var/lib/rolekey /var/lib/rolekey rw - xfs /dev/sda2 rw\n", ""},
		"diskless":              {"1 0 0:50 / / rw - nfs4 server:/node1 rw\n", ""},
		"hidden mount":          {disk + "2 1 0:50 / /root/.ssh rw - nfs4 server:/keys rw\n3 1 8:2 / /root rw - xfs /dev/sda2 rw\n", ""},
		"another directory":     {disk + "2 1 0:50 / /root/.ssh2 rw - nfs4 server:/keys rw\n", ""},
		"NFS home":              {disk + "2 1 0:50 / /root rw - nfs4 server:/root rw\n", "nfs4 from server:/root"},
		"NFS home in a sandbox": {disk + "2 1 0:50 / /root rw - nfs4 server:/root rw\n3 2 0:50 / /root rw - nfs4 server:/root rw\n", "nfs4 from server:/root"},
		"bound directory":       {disk + `2 1 8:1 /srv/all\040nodes /root/.ssh rw shared:1 - ext4 /dev/sda1 rw` + "\n", "/srv/all nodes of /dev/sda1"},
		"bound home":            {disk + "2 1 8:1 /srv/home /root rw - ext4 /dev/sda1 rw\n", "mount on /root "},
		"bound file":            {disk + "2 1 8:1 /srv/keys /root/.ssh/authorized_keys rw - ext4 /dev/sda1 rw\n", "/srv/keys"},
		"bound tmpfs":           {disk + "2 1 0:9 / /root/.ssh rw - tmpfs tmpfs rw\n", "mount on /root/.ssh"},
		"another container's":   {disk + "2 1 8:2 /n2/root /root rw - xfs /dev/sda2 rw\n3 1 8:2 /n1/var/lib/rolekey /var/lib/rolekey rw - xfs /dev/sda2 rw\n", "/n2/root"},
	} {
		got := parseMounts(c.mounts).explainSharing("/root/.ssh/authorized_keys", "/root", "/var/lib/rolekey")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestParseMountsReadsAnyPath(t *testing.T) {
	escape := strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`)
	rapid.Check(t, func(t *rapid.T) {
		path := "/" + rapid.StringOf(rapid.RuneFrom([]rune("a0147 -\t\n\\é"))).Draw(t, "path")
		got := parseMounts(fmt.Sprintf("1 0 8:1 %s %[1]s rw - ext4 %[1]s rw\n", escape.Replace(path)))
		if len(got) != 1 || got[0].root != path || got[0].point != path || got[0].source != path {
			t.Fatalf("%+v", got)
		}
		parseMounts(rapid.String().Draw(t, "text")).explainSharing(path, "/root", "/var")
	})
}

// runShell runs a remedy. systemctl does nothing.
func runShell(t *testing.T, remedy string) {
	t.Helper()
	if out, err := exec.Command("sh", "-c", "systemctl() { :; }; "+remedy).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", remedy, err, out)
	}
}

// TestRemoveBlockLocksNobodyOut: only the markers and the keys of nodes go, even if the block has
// no end.
func TestRemoveBlockLocksNobodyOut(t *testing.T) {
	id, file := cluster.NewUUID(), filepath.Join(t.TempDir(), "it's keys")
	const kept = "ssh-ed25519 BBBB rolekey:person:alice\nssh-ed25519 CCCC me@desk\n"
	text := fmt.Sprintf("# BEGIN ROLEKEY %s\nssh-ed25519 AAAA rolekey:%s\n%s", id, cluster.NewUUID(), kept)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := sshfiles.ListClusters([]byte(text)); len(got) != 1 || got[0] != id {
		t.Errorf("blocks of %v", got)
	}
	runShell(t, removeBlock(file, id).formatLine())
	if got, err := os.ReadFile(file); err != nil || string(got) != kept {
		t.Errorf("left %q, %v", got, err)
	}
}
