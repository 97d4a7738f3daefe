package selinux

import (
	"strings"
	"testing"

	"rolekey/tests/harness/qemu"
)

// The rule of the documentation lets chronyd read its grant, in both generations of the files.
func TestAppArmor(t *testing.T) {
	const grant = "/var/lib/rolekey/grants/nts"
	const servesGrant = "openssl s_client -connect 127.0.0.1:4460 -alpn ntske/1 </dev/null | openssl x509 | cmp - <(openssl x509 <" + grant + "/cert.pem)"
	n := startNode(t, qemu.Options{Debian: 13, AppArmor: true, Packages: []string{"chrony"}})
	n.applyGrant(t, "nts", "group = '_chrony'\n")
	n.Write(t, "/etc/chrony/conf.d/nts.conf", "allow\nntsservercert "+grant+"/cert.pem\nntsserverkey "+grant+"/key.pem\n", 0o644)

	n.Write(t, "/etc/apparmor.d/local/usr.sbin.chronyd", grant+"/* r,\n", 0o644)
	n.runFromPage(t, "AppArmor")
	n.Await(t, "journalctl -k -g DENIED | grep -F "+grant+"/.")

	rule := readBlock(t, "selinux.rst", "AppArmor", "text")
	n.Write(t, strings.Fields(rule)[1], rule, 0o644) // its first line names the file
	n.runFromPage(t, "AppArmor")
	n.Await(t, servesGrant)

	n.Must(t, "cp "+grant+"/cert.pem old.pem")
	n.change(t, "gnt-cluster renew-crypto --new-service-authorities --force")
	n.Await(t, "! cmp old.pem "+grant+"/cert.pem && systemctl restart chrony")
	n.Await(t, servesGrant)
}
