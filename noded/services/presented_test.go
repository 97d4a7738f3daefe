package services

import (
	"net/http/httptest"
	"net/netip"
	"testing"

	"rolekey/internal/grants"
)

func TestFetchPresented(t *testing.T) {
	secure, plain := httptest.NewTLSServer(nil), httptest.NewServer(nil)
	defer secure.Close()
	defer plain.Close()
	for _, server := range []*httptest.Server{secure, plain} {
		item := &grants.Item{Check: server.Listener.Addr().String(), Certificate: &grants.Certificate{Names: []string{"*.example.com"}}}
		if cert, err := fetchPresented(t.Context(), new(grants.List), item); !cert.Equal(server.Certificate()) || (err == nil) != (server == secure) {
			t.Errorf("%s: %v", server.URL, err)
		}
	}
	if isLocalAddress(netip.MustParseAddr("2001:db8::7")) {
		t.Error("an address of another machine counts as local")
	}
}
