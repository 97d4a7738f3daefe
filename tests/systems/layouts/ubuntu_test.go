package layouts

// ubuntuOnEC2 starts sshd at the first connection, with a key command on its command line as
// ec2-instance-connect sets it. The stand-in for that command prints a local file.
const ubuntuOnEC2 = `systemctl disable --now ssh.service
useradd -m -G sudo ubuntu
useradd -r ec2-instance-connect
echo 'PasswordAuthentication no' >/etc/ssh/sshd_config.d/60-cloudimg-settings.conf
install -D /dev/stdin /usr/share/ec2-instance-connect/eic_run_authorized_keys <<'END'
#!/bin/sh
cat "/srv/pushed-$1" 2>/dev/null || true
END
install -D -m 644 /dev/stdin /usr/lib/systemd/system/ssh.service.d/ec2-instance-connect.conf <<'END'
[Service]
ExecStart=
ExecStart=/usr/sbin/sshd -D -o "AuthorizedKeysCommand /usr/share/ec2-instance-connect/eic_run_authorized_keys %%u %%f" -o "AuthorizedKeysCommandUser ec2-instance-connect" $SSHD_OPTS
END
systemctl daemon-reload
systemctl enable --now ssh.socket
ssh-keygen -q -t ed25519 -N '' -f launch
install -D -o ubuntu -m 600 launch.pub ~ubuntu/.ssh/authorized_keys
install -D -m 600 /dev/stdin .ssh/authorized_keys <<END
no-port-forwarding,no-agent-forwarding,no-X11-forwarding,command="echo 'Please login as the user \"ubuntu\" rather than the user \"root\".';exit 142" $(cat launch.pub)
END
`

// enableRootLogin: the key of the instance opens root's account once it is an administrator's,
// although the line of cloud-init's disable_root stays.
func (s site) enableRootLogin() {
	s.want(s.master, 142, "$ssh -i launch node1.example.com true", "Please login as")
	s.want(s.master, 0, "gnt-cluster admin add $p --ssh-key launch.pub")
	s.want(s.master, 0, "$ssh -i launch node1.example.com gnt-cluster getmaster", "node1.example.com")
	s.want(s.master, 0, "$ssh -i launch ubuntu@node1.example.com true && grep 'Please login as' .ssh/authorized_keys")
}

// dismissKeyCommand: a removal names the key command, until root dismisses it for all removals.
func (s site) dismissKeyCommand() {
	s.addPerson()
	s.want(s.master, 3, "gnt-cluster admin remove $p", "another source of keys")
	s.want(s.master, 0, "gnt-cluster remaining | grep -o 'gnt-cluster remaining dismiss source-.*' | sort -u | sh -ex")
	s.want(s.master, 0, "gnt-cluster remaining")
}

// rebootToIdleSocket has noded start before any sshd, and returns when it has done its work. From
// then on, a check for revoked keys may start sshd at any time.
func (s site) rebootToIdleSocket() {
	s.t.Helper()
	s.node.Reboot(s.t)
	s.node.AwaitIdle(s.t)
	s.want(s.node, 0, "systemctl is-active ssh.socket && ! systemctl is-enabled ssh.service")
}

// bootWithIdleSocket: the socket is not another sshd, so the dismissal holds.
func (s site) bootWithIdleSocket() {
	s.addPerson()
	s.rebootToIdleSocket()
	s.want(s.master, 0, "gnt-cluster remaining", "No remaining access")
	s.want(s.master, 0, "gnt-cluster admin remove $p", ": none\n")
	s.wantHealth()
}

// keepKeyCommand: noded does not replace the key command of an sshd that is not running.
func (s site) keepKeyCommand() {
	s.node.Write(s.t, "/srv/pushed-root", s.master.Must(s.t, "ssh-keygen -q -t ed25519 -N '' -f pushed && cat pushed.pub"), 0o644)
	s.rebootToIdleSocket()
	s.want(s.master, 3, "gnt-cluster modify --ssh-authorize=command", "sshd does not ask noded")
	s.want(s.master, 1, "gnt-cluster verify", "AuthorizedKeysCommand of its own")
	s.want(s.node, 1, "test -e /etc/ssh/sshd_config.d/50-rolekey.conf")
	s.want(s.master, 0, "$ssh -i pushed node2.example.com true && ssh node2.example.com true")
	s.want(s.master, 0, "gnt-cluster modify --ssh-authorize=file")
	s.wantHealth()
}

// setKeyFileByOption: the block stays in a file that only sshd's command line names, so the first
// login after a boot works.
func (s site) setKeyFileByOption() {
	const findBlock = "grep rolekey:person:alice /etc/ssh/keys/root"
	s.want(s.node, 0, "mkdir /etc/ssh/keys && echo SSHD_OPTS=-oAuthorizedKeysFile=/etc/ssh/keys/%u >/etc/default/ssh && systemctl restart ssh")
	s.node.Await(s.t, findBlock)
	s.rebootToIdleSocket()
	s.want(s.node, 0, findBlock)
	s.want(s.master, 0, "$ssh -i alice node2.example.com true")
	s.wantHealth()
}
