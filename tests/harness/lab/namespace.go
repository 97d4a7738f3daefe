package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Policy routing for partitions. The rules that cut nodes off (priority prefCut) come before the rule
// for the "local" table (prefLocal). They select the routing table dropTable, which sends packets to
// dropDevice to be dropped.
const (
	prefCut    = 10
	prefLocal  = 100
	dropTable  = 77
	dropDevice = "pit0"
)

// namespaceAttr returns the attributes that start the cluster's supervisor in new network and mount
// namespaces. A user other than root also needs a user namespace, in which the process keeps its uid
// and gains the necessary capabilities.
func namespaceAttr() *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Setsid: true, Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	if os.Geteuid() == 0 {
		return attr
	}
	attr.Cloneflags |= syscall.CLONE_NEWUSER
	attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getuid(), HostID: os.Getuid(), Size: 1}}
	attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getgid(), HostID: os.Getgid(), Size: 1}}
	// Make the capabilities ambient, because execve would otherwise drop them for a user other than
	// root.
	attr.AmbientCaps = []uintptr{unix.CAP_NET_ADMIN, unix.CAP_SYS_ADMIN}
	return attr
}

// setUpNamespaces configures this process's new namespaces for IsolationLoopback: the loopback device,
// the routing rules, and private copies of the account files. All its errors match ErrNoNamespaces, so
// that the cluster is then started without namespaces.
func setUpNamespaces(dir string, u *labUser) (cutter, error) {
	ip, err := findIP()
	if err != nil {
		return nil, err
	}

	// Move the rule for the "local" routing table from priority 0 to prefLocal. Partition rules must
	// come before that rule to have an effect on local addresses.
	err = runIP(ip, "link set lo up", fmt.Sprintf("rule add pref %d lookup local", prefLocal), "rule del pref 0")
	if err != nil {
		return nil, kindf(kindNoNamespaces, "set up the network namespace: %v", err)
	}

	if err := u.mountPrivateFiles(dir); err != nil {
		return nil, kindf(kindNoNamespaces, "set up the mount namespace: %v", err)
	}

	c := &ruleCutter{ip: ip, action: "blackhole"}
	if err := routeToDropDevice(ip); err == nil {
		c.action = fmt.Sprintf("lookup %d", dropTable)
	}
	return c, nil
}

// routeToDropDevice creates a device that drops packets without an error for the sender, and makes that
// device the default route of dropTable. On kernels without such a device, the cluster uses a blackhole
// routing rule instead. That is only a fallback: unlike a real partition, the rule makes connect(2)
// fail immediately with EINVAL.
func routeToDropDevice(ip string) error {
	if err := createDropDevice(ip); err != nil {
		return err
	}
	// Raise the device's MTU, because a small one would lower the path MTU of connections that survive
	// the partition.
	_ = runIP(ip, "link set "+dropDevice+" mtu 65535")
	if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+dropDevice+"/route_localnet", []byte("1"), 0); err != nil {
		return fmt.Errorf("route 127.0.0.0/8 to the device for partitions: %w", err)
	}
	return runIP(ip, fmt.Sprintf("route add default dev %s table %d", dropDevice, dropTable))
}

// createDropDevice creates dropDevice, the network device that drops packets during a partition. It uses the
// first of several device types that the kernel supports.
func createDropDevice(ip string) error {
	var errs []error
	for _, kind := range []string{"dummy", "ifb", "veth peer name pit1"} {
		err := runIP(ip, "link add "+dropDevice+" type "+kind)
		if err == nil {
			return enableDropDevice(ip, strings.HasPrefix(kind, "veth"))
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func enableDropDevice(ip string, pair bool) error {
	lines := []string{"link set " + dropDevice + " arp off up"}
	if pair {
		// Bring up the veth peer as well. It drops the packets, because it has no matching address.
		lines = append(lines, "link set pit1 up")
	}
	return runIP(ip, lines...)
}

// findIP finds the program ip, which is often not in the PATH of ordinary users.
func findIP() (string, error) {
	for _, name := range []string{"ip", "/usr/sbin/ip", "/sbin/ip"} {
		if p, err := exec.LookPath(name); err == nil {
			return p, nil
		}
	}
	return "", kindf(kindNoNamespaces, "the program ip (package iproute2) is missing")
}

// runIP runs commands of ip(8) in one batch. Call it only before this process starts its spawner. The
// spawner reaps all child processes, so os/exec could not wait for ip afterwards.
func runIP(ip string, lines ...string) error {
	cmd := exec.Command(ip, "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", lines, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// cutter creates and removes network partitions between pairs of nodes. The argument verb is "add" to
// create partitions, and "del" to remove them.
type cutter interface {
	apply(s *spawner, verb string, pairs [][2]*node) error
}

// ruleCutter separates nodes in the same network namespace by routing rules.
type ruleCutter struct {
	ip     string
	action string
}

func (c *ruleCutter) apply(s *spawner, verb string, pairs [][2]*node) error {
	var b strings.Builder
	for _, p := range pairs {
		for _, way := range [][2]*node{p, {p[1], p[0]}} {
			fmt.Fprintf(&b, "rule %s pref %d from %s to %s %s\n", verb, prefCut, way[0].Address, way[1].Address, c.action)
		}
	}
	return ipBatch(s, c.ip, nil, b.String())
}

// ipBatch runs the given lines as a batch of ip(8) commands in the namespaces of the given machine. If
// the machine is nil, ipBatch uses the namespaces of this process.
func ipBatch(s *spawner, ip string, in *machine, lines string) error {
	if lines == "" {
		return nil
	}

	stdin, err := tempFile(lines)
	if err != nil {
		return err
	}
	defer stdin.Close()
	out, err := tempFile("")
	if err != nil {
		return err
	}
	defer out.Close()

	p, err := s.start(command{path: ip, argv: []string{"ip", "-batch", "-"}, files: []*os.File{stdin, out, out}, in: in, privileged: in == nil})
	if err != nil {
		return err
	}
	<-p.done
	if p.code() != 0 {
		text := make([]byte, 4096)
		n, _ := out.ReadAt(text, 0)
		return fmt.Errorf("run ip: %v: %s", p, strings.TrimSpace(string(text[:n])))
	}
	return nil
}

// tempFile returns an anonymous file with this content, positioned at its start.
func tempFile(content string) (*os.File, error) {
	fd, err := unix.MemfdCreate("lab", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create memory file: %w", err)
	}
	f := os.NewFile(uintptr(fd), "memfd")
	if _, err := f.WriteAt([]byte(content), 0); err != nil {
		f.Close()
		return nil, fmt.Errorf("write memory file: %w", err)
	}
	return f, nil
}

// bindFile replaces the content of the file at path, only in this mount namespace.
func bindFile(dir, path string, content []byte) error {
	own := filepath.Join(privateDir(dir), "etc", filepath.Base(path))
	if err := os.MkdirAll(filepath.Dir(own), 0o755); err != nil {
		return fmt.Errorf("create directory: %w", err)
	}
	if err := os.WriteFile(own, content, 0o644); err != nil {
		return fmt.Errorf("write private copy of %s: %w", path, err)
	}
	if err := unix.Mount(own, path, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount private copy of %s: %w", path, err)
	}
	return nil
}

func itoa(n int) string { return strconv.Itoa(n) }
