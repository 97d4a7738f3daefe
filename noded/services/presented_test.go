package services

import (
	"crypto/tls"
	"io"
	"log"
	"net/http/httptest"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

func TestReportSaysWhetherServerAsksForClientCertificate(t *testing.T) {
	defer slack.Set(slack.Add(0))
	slack.Set(time.Minute)

	for auth, want := range map[tls.ClientAuthType]bool{tls.NoClientCert: true, tls.RequestClientCert: false} {
		server := httptest.NewUnstartedServer(nil)
		server.TLS = &tls.Config{ClientAuth: auth}
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.StartTLS()
		t.Cleanup(server.Close)

		var f Follower
		item := &grants.Item{Name: "web", Check: server.Listener.Addr().String(), Certificate: &grants.Certificate{Authority: "ca"}}
		f.status.known = &known{List: grants.List{Name: "db1.example", Items: []*grants.Item{item}}}
		r := rpc.GrantsReport{Grants: []rpc.GrantReport{{Name: "web", Serial: "01"}}, Roots: []rpc.RootsReport{{Grant: "web"}}}

		f.addPresented(t.Context(), &r)
		if r.Grants[0].Presented == "" || r.Roots[0].NoClientAuth != want {
			t.Errorf("%s: got %+v and %+v, want a serial number and NoClientAuth %t", auth, r.Grants[0], r.Roots[0], want)
		}
	}
}
