package cli

import (
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
)

func TestOwnCertificateWarnings(t *testing.T) {
	m := upgraded(t, 1)
	bundle := pem.EncodeToMemory(&pem.Block{Type: "PKCS7", Bytes: []byte("x")})
	for _, tt := range []struct {
		names []string
		more  []byte
		want  []finding.Code
		says  string
	}{
		{names: []string{"lab.test"}},
		{names: []string{"api.example", "node1"}},
		{names: []string{"*.lab.test"}},
		{[]string{"api.example"}, nil, []finding.Code{"rapi-certificate-names"}, "api.example"},
		{nil, nil, []finding.Code{"rapi-certificate-names"}, "common name"},
		{[]string{"lab.test"}, bundle, []finding.Code{"rapi-certificate-unused"}, "PKCS7"},
	} {
		c := makeSiteChain(t, tt.names...)
		path := writeTemp(t, c.key, c.leaf, tt.more)
		for _, mode := range []string{"--dry-run", "--force"} {
			var out struct{ Findings finding.List }
			m.wantJSON(&out, Cluster, "renew-crypto", "--rapi-certificate", path, mode, "--json")
			var got []finding.Code
			for _, f := range out.Findings {
				got = append(got, f.Code)
			}

			r := m.run(Cluster, "renew-crypto", "--rapi-certificate", path, mode)
			if !slices.Equal(got, tt.want) || r.code != ExitOK || !strings.Contains(strings.Join(strings.Fields(r.err), " "), tt.says) {
				t.Errorf("%v %s: got %v and %+v, want %v and %q", tt.names, mode, got, r, tt.want, tt.says)
			}
		}
	}
}
