package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

const offerFile = "/etc/ssh/ssh_config.d/52-rolekey-ganeti-key.conf"

// OfferOwnKey implements ganeti.Machine.
func (l *Local) OfferOwnKey(ctx context.Context, offer bool) error {
	return l.changeFiles(ctx, func() error {
		if !offer {
			return atomicfile.Remove(l.layout.In(offerFile))
		}
		return l.writeOffer(ctx)
	})
}

func (l *Local) writeOffer(ctx context.Context) error {
	nodes, err := l.readAddresses()
	if err != nil {
		return err
	}
	if len(nodes) == 0 {
		return fmt.Errorf("%w: its ssconf files name no node", ErrNoGaneti)
	}

	hosts := listHosts(nodes)
	return writeOwnFile(l.layout.In(offerFile), l.renderOffer(hosts), 0o644, func(temp string) error {
		settings, err := evaluateConfig(ctx, "-F", temp, hosts[0])
		if err == nil && len(settings["identityfile"]) != len(defaultKeyFiles) {
			err = errors.New("ssh does not apply " + offerFile)
		}
		return err
	})
}

func listHosts(nodes map[cluster.Name][]netip.Addr) (hosts []string) {
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		hosts = append(hosts, string(name))
		for _, a := range nodes[name] {
			hosts = append(hosts, a.String())
		}
	}
	return hosts
}

// renderOffer returns the ssh_config drop-in that makes ssh offer Ganeti's key to hosts. It lists all
// default key files, because Ganeti's key type can change and ssh skips missing files.
func (l *Local) renderOffer(hosts []string) []byte {
	text := fmt.Appendf(nil, "# Written by \"rolekey ganeti adopt\" or \"release\", which also remove it.\n"+
		"# ssh offers Ganeti's key to the nodes, beside the key that 50-rolekey.conf names.\n\n"+
		"Match localuser %s originalhost %s\n", findAccount(), strings.Join(hosts, ","))
	for _, name := range defaultKeyFiles {
		text = fmt.Appendf(text, "\tIdentityFile %s\n", quotePath(l.inRootSSH(name)))
	}
	return text
}
