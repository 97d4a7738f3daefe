package kit

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"

	"rolekey/internal/monitor"
	"rolekey/internal/report/finding"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/lab"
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
		ReadMetrics: func() ([]byte, error) { return w.readMetrics(master) },
	}, w.limit, want)
}

// readMetrics asks masterd from inside its node, which may have a network of its own.
func (w *World) readMetrics(n lab.Node) ([]byte, error) {
	address := "127.0.0.1"
	if netip.MustParseAddr(n.Address).IsLoopback() {
		address = n.Address
	}

	script := fmt.Sprintf(`exec 3<>/dev/tcp/%s/%d && printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3 && cat <&3`, address, monitor.MasterdPort)
	r, err := w.Must(w.Ctx, 0, n.Name, "bash", "-c", script)
	return []byte(r.Stdout), err
}
