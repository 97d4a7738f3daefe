package nodes

import (
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/console"
)

// addressOptions holds the flags for a node's addresses and ports.
type addressOptions struct {
	addresses  []string
	secondary  string
	parameters string
}

func (p *addressOptions) addFlags(f *pflag.FlagSet, address string) {
	f.StringArrayVar(&p.addresses, "address", nil, address)
	f.StringVarP(&p.secondary, "secondary-ip", "s", "", "the node's second address")
	f.StringVar(&p.parameters, "node-parameters", "", "set a node parameter as `NAME=VALUE`; the only one is ssh_port")
}

// fillRequest checks the flags and copies them into a request.
func (p *addressOptions) fillRequest(m *wire.NodeModify) error {
	for _, text := range p.addresses {
		a, err := cluster.ParseAddr(text)
		if err != nil {
			return console.UsageErrorf("%v", err)
		}
		m.Addresses = append(m.Addresses, a.String())
	}

	if p.secondary != "" {
		a, err := cluster.ParseAddr(p.secondary)
		if err != nil {
			return console.UsageErrorf("%v", err)
		}
		m.SecondaryIP = new(a.String())
	}

	port, err := p.sshPort()
	if port != 0 {
		m.NDParams = map[string]any{"ssh_port": port}
	}
	return err
}

// sshPort returns the SSH port given with --node-parameters, or 0 if that option is not set.
func (p *addressOptions) sshPort() (uint16, error) {
	if p.parameters == "" {
		return 0, nil
	}
	value, ok := strings.CutPrefix(p.parameters, "ssh_port=")
	port, err := strconv.ParseUint(value, 10, 16)
	if !ok || err != nil || port == 0 {
		return 0, console.UsageErrorf("--node-parameters %s: want ssh_port=N, with a port from 1 to 65535", p.parameters)
	}
	return uint16(port), nil
}
