package layouts

import (
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/machines"
)

// rhel has sshd.service and no ssh.service, enables no new unit, and has a read-only /root without .ssh.
const rhel = `systemctl disable --now ssh.service
rm -rf /lib/systemd/system/ssh{.service,@.service,.socket} /etc/init.d/ssh /etc/ssh/sshd_config.d .ssh
chmod 550 /root
echo 'disable *' >/lib/systemd/system-preset/99-default-disable.preset
mkdir -p /etc/crypto-policies/back-ends
cat >/lib/systemd/system/sshd.service <<'END'
[Service]
Type=notify
ExecStart=/usr/sbin/sshd -D $OPTIONS
ExecReload=/bin/kill -HUP $MAINPID
KillMode=process
RuntimeDirectory=sshd
[Install]
WantedBy=multi-user.target
END
policy=/etc/crypto-policies/back-ends/opensshserver.config
ciphers=aes256-gcm@openssh.com,chacha20-poly1305@openssh.com,aes256-ctr
exchanges=curve25519-sha256,ecdh-sha2-nistp256
keys=ecdsa-sha2-nistp256,ssh-ed25519,rsa-sha2-256,rsa-sha2-512
`

// rhel8 has the crypto policy on sshd's command line, and no Include, which OpenSSH 8.0 lacks. The
// oldest sshd that the tests can install is 8.4, so it gets that version's name.
const rhel8 = `LC_ALL=C sed -i 's/OpenSSH_8\.4/OpenSSH_8.0/g' /usr/sbin/sshd
echo "CRYPTO_POLICY='-oCiphers=$ciphers -oKexAlgorithms=$exchanges -oHostKeyAlgorithms=$keys -oPubkeyAcceptedKeyTypes=$keys'" >$policy
sed -i "s|^ExecStart=.*|& \$CRYPTO_POLICY\nEnvironmentFile=$policy|" /lib/systemd/system/sshd.service
printf '%s\n' 'SyslogFacility AUTHPRIV' 'PermitRootLogin yes' 'AuthorizedKeysFile .ssh/authorized_keys' 'UsePAM yes' >/etc/ssh/sshd_config
systemctl enable --now sshd
`

// rhel9 includes the crypto policy from a drop-in.
const rhel9 = `printf '%s\n' "Ciphers $ciphers" "KexAlgorithms $exchanges" "HostKeyAlgorithms $keys" "PubkeyAcceptedAlgorithms $keys" >$policy
mkdir -m 700 /etc/ssh/sshd_config.d
printf '%s\n' "Include $policy" 'SyslogFacility AUTHPRIV' 'UsePAM yes' >/etc/ssh/sshd_config.d/50-redhat.conf
printf '%s\n' 'Include /etc/ssh/sshd_config.d/*.conf' 'AuthorizedKeysFile .ssh/authorized_keys' >/etc/ssh/sshd_config
systemctl enable --now sshd
`

var rhelSteps = []step{
	{"removal", site.removePerson},
	{"sshd.service", site.startSSHDAsAdvised},
	{"sshd without a version", site.breakSSHD},
	{"reinstall", site.reinstallRPM},
	{"erase", site.eraseRPM},
}

// installRPM ignores dependencies, because rpm does not know Debian's packages.
func installRPM(t *testing.T, m *machines.Machine) {
	files, err := filepath.Glob(filepath.Join(checkout.RPM.MustBuild(t), "packages", "*.rpm"))
	if err != nil || len(files) != 1 {
		t.Fatalf("want one package: %q, %v", files, err)
	}
	copyFile(t, m, files[0], "rolekey.rpm")
	const start = "systemctl enable --now rolekey-noded rolekey-masterd"
	s := site{t: t}
	s.want(m, 0, "rpm --install --nodeps rolekey.rpm && rpm --verify --nodeps rolekey", start, "in no cluster yet")
	s.want(m, 1, "systemctl is-enabled rolekey-noded rolekey-masterd")
	m.Must(t, start)
}

// startSSHDAsAdvised: the remedy of verify for a stopped sshd works without ssh.service.
func (s site) startSSHDAsAdvised() {
	const remedy = "systemctl restart sshd"
	s.node.Must(s.t, "systemctl stop sshd")
	s.want(s.master, 1, "gnt-cluster verify", "on node2.example.com: "+remedy)
	s.node.Must(s.t, remedy)
	s.wantHealth()
}

// mismatchedSSHD is sshd after an update of OpenSSL without OpenSSH.
const mismatchedSSHD = "#!/bin/sh\necho 'OpenSSL version mismatch. Built against 30000070, you have 30200020' >&2\nexit 255\n"

// breakSSHD: a noded that starts while sshd tells nothing revokes keys, and all lines keep an expiry.
func (s site) breakSSHD() {
	s.addPerson()
	s.node.Must(s.t, "mv /usr/sbin/sshd /usr/sbin/sshd.intact")
	s.node.Write(s.t, "/usr/sbin/sshd", mismatchedSSHD, 0o755)
	s.wantExpiriesAfterStart()
	if said := s.want(s.master, 3, "gnt-cluster admin remove $p"); strings.Contains(said, "does not answer") {
		s.t.Error("the node has answered")
	}
	s.want(s.node, 0, "grep 'expiry-time=.* rolekey:person:alice' .ssh/authorized_keys && ! grep $p .ssh/authorized_keys")
	s.want(s.node, 1, "noded check", "OpenSSL version mismatch")

	s.want(s.node, 0, "systemctl stop rolekey-noded && rm /var/lib/rolekey/node/sshd-settings.json") // as after an upgrade
	s.wantExpiriesAfterStart()

	s.node.Must(s.t, "mv /usr/sbin/sshd.intact /usr/sbin/sshd && systemctl restart sshd")
	s.wantRefusal()
	s.wantHealth()
}

// wantExpiriesAfterStart deletes a line of the block, to see when a new noded has written it.
func (s site) wantExpiriesAfterStart() {
	s.t.Helper()
	s.node.Must(s.t, "systemctl stop rolekey-noded && sed -i /person:alice/d .ssh/authorized_keys && systemctl start rolekey-noded")
	s.node.Await(s.t, "grep person:alice .ssh/authorized_keys")
	s.want(s.node, 1, "grep ' rolekey:' .ssh/authorized_keys | grep -v expiry-time=")
}

// reinstallRPM runs the scripts as in an upgrade. They restart noded, and keep its configuration.
func (s site) reinstallRPM() {
	s.want(s.node, 0, `echo '# edited' >>/etc/rolekey/noded.toml && old=$(systemctl show -P MainPID rolekey-noded) &&
rpm --reinstall --nodeps rolekey.rpm && [ ! -e /proc/$old ]`)
	s.want(s.node, 0, "grep -x '# edited' /etc/rolekey/noded.toml && systemctl is-enabled rolekey-noded && gnt-node --version")
	s.wantHealth()
}

// eraseRPM: the daemons and commands go. The edited configuration and the administrators' keys stay.
func (s site) eraseRPM() {
	s.want(s.node, 0, "rpm --erase rolekey", "keys of the node node2.example.com", "alice")
	s.want(s.node, 0, "! pgrep -x 'noded|masterd' && [ ! -L /usr/sbin/gnt-node ] && grep -x '# edited' /etc/rolekey/noded.toml.rpmsave")
	s.want(s.master, 0, "$ssh -i alice node2.example.com true")
}
