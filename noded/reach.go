package noded

import (
	"context"
	"net/netip"
	"time"

	"rolekey/noded/mapsync"
	"rolekey/noded/reach"
	"rolekey/rpc"
)

func (m *member) newReach(hints *mapsync.Hints) *reach.Reach {
	return reach.New(reach.Config{
		Paths:     m.cfg.Paths,
		Self:      m.id,
		Addresses: m.cfg.Addresses,
		From:      m.cfg.bindAddress(),
		View:      m.view,
		SSHD:      m.sshd,
		Keys:      m.keys,
		Listed:    m.role.Listed,
		Client:    m.client,
		DialSSH:   m.cfg.DialSSH,
		Now:       m.cfg.now,
		NoteOffer: func(client netip.AddrPort, began time.Time) { m.logins.NoteOffer(client, began) },
		Stranger: func() (*rpc.Client, error) {
			return rpc.NewClient(rpc.ClientConfig{
				Roots:     m.certs.Roots,
				View:      m.view,
				Hints:     hints.Of,
				LocalAddr: m.cfg.bindAddress(),
				Dial:      m.cfg.Dial,
				Log:       m.log,
				Now:       m.cfg.now,
				NoSecrets: true,
			})
		},
		WriteRosterHosts: func() error { return m.ssh.WriteRosterHosts(m.view) },
	})
}

// serveSSHWay tells a local command how to connect to the node q.Node with ssh. The node is looked up
// only in the map and the roster.
func (d *Daemon) serveSSHWay(ctx context.Context, q *rpc.SSHWayRequest) (any, error) {
	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	return m.reach.Way(ctx, q.Node)
}
