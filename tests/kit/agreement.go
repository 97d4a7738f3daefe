package kit

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/netip"

	"rolekey/internal/finding"
	"rolekey/internal/monitor"
	"rolekey/internal/testing/lab"
	"rolekey/tests/internal/agreement"
)

// WantAgreement waits until the master's status, page and metric show a failure. It returns the
// finding of the status.
func (w *World) WantAgreement(want agreement.Failure) finding.Finding {
	w.T.Helper()
	master := w.FindNode(w.FindMaster())
	api := NewRAPI(master)
	defer api.Close()

	return agreement.Want(w.T, agreement.Master{
		ReadAPI: func(path string) ([]byte, error) {
			var body json.RawMessage
			err := api.Call(w.Ctx, http.MethodGet, path, nil, &body)
			return body, err
		},
		ReadMetrics: func() ([]byte, error) {
			_, text, err := ReadMonitorPage(w.Ctx, master, monitor.MasterdPort, "/metrics")
			return []byte(text), err
		},
	}, w.limit, want)
}

// ReadMonitorPage asks a node, from its own address, for a monitoring page of a daemon.
func ReadMonitorPage(ctx context.Context, n lab.Node, port uint16, path string) (status int, text string, err error) {
	at := netip.AddrPortFrom(netip.MustParseAddr(n.Address), port)
	from := &net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(at.Addr(), 0))}
	client := &http.Client{Transport: &http.Transport{DialContext: from.DialContext, DisableKeepAlives: true}}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+at.String()+path, nil)
	if err != nil {
		return 0, "", err
	}
	answer, err := client.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	return answer.StatusCode, string(b), err
}
