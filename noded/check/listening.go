package check

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"slices"
	"strings"

	"rolekey/noded/sshd"
	"rolekey/noded/system"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// defaultSSHDConfig is the file that sshd reads if its command line names none.
const defaultSSHDConfig = "/etc/ssh/sshd_config"

// checkListening checks that sshd accepts connections over the network, or that another program does so
// on its behalf.
func checkListening(ctx context.Context, m *Machine, set *sshd.Settings, r *result) {
	isStopped, err := m.IsSSHDStopped(ctx, m.SSH.Server, set, cmp.Or(m.SSH.ListedPort, m.Ports.SSH))
	if err != nil {
		r.addUnchecked("whether sshd listens: %v", err)
	}

	if isStopped {
		// The unit tests the configuration itself. "sshd -t" would fail, because a stopped sshd lacks
		// its directory in /run.
		r.addFinding(rpc.CheckWarning, "sshd does not listen, so nobody can log in, not even with an emergency key",
			runHere("systemctl restart "+cmp.Or(FindSSHDUnit(m.Paths), "sshd")))
	}
}

// IsSSHDStopped reports whether it is certain that no client can connect over the network to server,
// whose settings are set. port is the SSH port that the cluster lists for this machine. The result is
// false if an error occurs, and in each of these cases:
//   - sshd's pid file names a running sshd.
//   - A program of root listens at port, or at the port in sshd's configuration. That may be inetd.
//   - An sshd with server's configuration file runs. Its options may set another port and pid file.
//   - systemd listens at any TCP port in order to start an sshd.
func (m *Machine) IsSSHDStopped(ctx context.Context, server *sshd.Server, set *sshd.Settings, port uint16) (bool, error) {
	if !set.Told() || len(sshd.Listeners(set.PidFile(), false)) > 0 {
		return false, nil
	}

	sockets, err := system.Proc.ListTCPListeners()
	mayServeSSH := func(s socket) bool {
		isTrusted := s.UID == 0 || int(s.UID) == os.Geteuid()
		hasPort := s.Local.Port() == port || s.Local.Port() == set.Port
		return isTrusted && hasPort && m.isOwnAddress(s.Local.Addr())
	}
	if err != nil || slices.ContainsFunc(sockets, mayServeSSH) {
		return false, err
	}

	running, err := system.Proc.ListOwnSSHDs()
	hasSameFile := func(p system.Process) bool {
		return cmp.Or(sshkeys.FindConfigFile(p.Title), defaultSSHDConfig) == server.ConfigFile()
	}
	if err != nil || slices.ContainsFunc(running, hasSameFile) {
		return false, err
	}

	host := system.OpenSystemd(m.Paths)
	if host == nil {
		return true, nil
	}
	units, err := host.ListSSHSockets(ctx)
	return err == nil && !slices.ContainsFunc(units, listensOnNetwork), err
}

// isOwnAddress reports whether a socket that listens at a belongs to this node. That can be false only in
// a development cluster, whose nodes share a machine.
func (m *Machine) isOwnAddress(a netip.Addr) bool {
	return m.Paths.Root == "" || len(m.Addresses) == 0 || a.IsUnspecified() || slices.Contains(m.Addresses, a)
}

// listensOnNetwork reports whether unit has a TCP socket. Unix sockets and vsocks do not count: systemd
// offers them by default, and keeps them open while sshd's service is stopped.
func listensOnNetwork(unit system.SSHSocket) bool {
	return slices.ContainsFunc(unit.Addresses, func(address string) bool {
		return !strings.HasPrefix(address, "/") && !strings.HasPrefix(address, "@") && !strings.HasPrefix(address, "vsock:")
	})
}
