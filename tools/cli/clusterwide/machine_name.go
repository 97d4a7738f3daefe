package clusterwide

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// HostsFile is the system's table of host names.
const HostsFile = "/etc/hosts"

// FindMachineName returns this machine's host name. If the hosts file at the given path has a fully
// qualified form of that name, FindMachineName returns that form, as hostname -f does.
func FindMachineName(hosts string) (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("find host name: %w", err)
	}
	text, err := os.ReadFile(hosts)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("find full host name: %w", err)
	}
	return fullName(host, string(text)), nil
}

// fullName looks for the full name of a host in the text of a hosts file.
func fullName(host, hosts string) string {
	for line := range strings.Lines(hosts) {
		line, _, _ = strings.Cut(line, "#")
		for i, name := range strings.Fields(line) {
			if i > 0 && len(name) > len(host)+1 && strings.EqualFold(name[:len(host)+1], host+".") {
				return name
			}
		}
	}
	return host
}
