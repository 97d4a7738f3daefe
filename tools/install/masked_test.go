package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// maskedMachine prepares empty folders in which the package's units are installed, and masks $masked.
// systemctl and deb-systemd-helper are real where they work without a running systemd. The other calls are
// printed, and fail for a masked unit or its trigger, as systemd's do.
const maskedMachine = `set -e
mount --make-rprivate /
for dir in /etc/systemd /var/lib /run; do mount -t tmpfs tmpfs $dir; done
for dir in /lib/systemd/system /usr/lib/systemd/system; do [ ! -d $dir ] || mount -t tmpfs tmpfs $dir; done
mkdir -p /etc/systemd/system /run/systemd/system /run/bin
cp rolekey-*.service rolekey-*.timer rolekey-*.path /lib/systemd/system
cat >/run/bin/systemctl <<END
#!/bin/sh
case " \$* " in
*" is-enabled "* | *" preset "* | *" enable "* | *" mask "*) exec $(command -v systemctl) --root=/ "\$@" ;;
*" daemon-reload "* | *" is-active "*) exit 0 ;;
*" stop "*) ;;
*" \${masked%.*}"*) echo "refused: \$*"; exit 1 ;;
esac
echo "called: \$*"
END
chmod +x /run/bin/systemctl
ln -s systemctl /run/bin/deb-systemd-invoke
PATH=/run/bin:$PATH
systemctl --quiet enable rolekey-ganeti.timer
systemctl --quiet mask $masked
`

// TestScriptsLeaveMaskedUnits runs the packages' scripts with a masked unit. They must succeed, keep the
// mask, and treat the other units as usual.
func TestScriptsLeaveMaskedUnits(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	suite.RequirePrograms(t, "systemctl", "deb-systemd-helper")

	stubs := ""
	for name := range strings.FieldsSeq("rename_logrotate create_configuration make_user_and_folders load_selinux_module offer_names withdraw_names") {
		stubs += name + "() { :; }\n"
	}

	for _, c := range []struct{ script, args, masked, want string }{
		{"deb/postinst", "configure", "rolekey-masterd.service", "called: restart rolekey-noded.service"},
		{"deb/postinst", "configure", "rolekey-noded.service", "called: restart rolekey-masterd.service"},
		{"deb/postinst", "configure", "rolekey-verify.timer", "called: restart rolekey-noded.service"},
		{"deb/postinst", "configure 0.9.0", "rolekey-masterd.service", "rolekey-masterd.service is masked, so"},
		{"deb/postinst", "configure 0.9.0", "rolekey-ganeti.service", "called: restart rolekey-noded.service"},
		{"rpm/post", "1", "rolekey-masterd.service", "rolekey-masterd.service is masked, so"},
		{"rpm/preun", "0", "rolekey-masterd.service", "called: --no-reload disable --now rolekey-noded.service"},
	} {
		cmd := exec.Command("unshare", append([]string{"--mount", "sh", "-s"}, strings.Fields(c.args)...)...)
		cmd.Stdin = strings.NewReader(maskedMachine + read(t, "package/functions.sh") + stubs + read(t, "package/"+c.script) +
			"\nreadlink /etc/systemd/system/$masked\n")
		cmd.Env = append(os.Environ(), "DPKG_MAINTSCRIPT_PACKAGE=rolekey", "masked="+c.masked)

		out, err := cmd.CombinedOutput()
		got := string(out)
		if err != nil || strings.Contains(got, "refused") || !strings.Contains(got, c.want) || !strings.HasSuffix(got, "/dev/null\n") {
			t.Errorf("%s %s with %s masked: %v\n%s\nwant %q, no refusal, and the mask", c.script, c.args, c.masked, err, got, c.want)
		}
	}
}

// TestInstallKeepsMask: the mask is in the directory into which the units are installed.
func TestInstallKeepsMask(t *testing.T) {
	suite.Require(t, suite.Slow)
	const unit = "/usr/lib/systemd/system/rolekey-masterd.service"
	i := newInstallation(t)
	i.write(filepath.Dir(unit)+"/other.service", "")
	if err := os.Symlink(os.DevNull, i.dir+unit); err != nil {
		t.Fatal(err)
	}

	for _, target := range []string{"install", "uninstall"} {
		i.must(target)
		if got, err := os.Readlink(i.dir + unit); got != os.DevNull {
			t.Errorf("after make %s, the unit links to %q (%v), want %s", target, got, err, os.DevNull)
		}
	}
}
