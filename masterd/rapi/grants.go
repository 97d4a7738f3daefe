package rapi

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// maxGrantsBody is the size limit for the body of a request about grants. The factor allows for JSON
// escapes, which take up to six bytes for one byte of the grants file.
const maxGrantsBody = 6*grants.MaxText + 4<<10

// getGrants returns the text of the grants file, the service CAs, and the list of stored secrets and
// files without their contents.
func (a *api) getGrants(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	out := wire.Grants{Text: s.GrantsText(), Authorities: []wire.GrantAuthority{}, Values: []wire.GrantValue{}}
	if s.Grants == nil {
		return out, nil
	}

	for i := range s.Grants.Authorities {
		d, err := describeAuthority(&s.Grants.Authorities[i])
		if err != nil {
			return nil, err
		}
		out.Authorities = append(out.Authorities, d)
	}

	for _, v := range s.Grants.Values {
		out.Values = append(out.Values, wire.GrantValue{
			Kind:    v.Kind,
			Name:    v.Name,
			Size:    v.Size,
			Changed: v.Changed,
			UsedBy:  ops.ListValueUsers(s, v.Kind, v.Name),
		})
	}
	return out, nil
}

func describeAuthority(g *state.GrantAuthority) (wire.GrantAuthority, error) {
	cert, err := x509.ParseCertificate(g.Roots[0].Cert)
	if err != nil {
		return wire.GrantAuthority{}, fmt.Errorf("read the certificate of authority %.80q: %w", g.Name, err)
	}

	out := wire.GrantAuthority{Name: g.Name, Fingerprint: cluster.DigestOf(cert.Raw).String(), NotAfter: cert.NotAfter, Revoked: len(g.Revoked)}

	var last time.Time
	for _, r := range g.Roots[1:] {
		if r.Expires.After(last) {
			last = r.Expires
		}
	}
	if !last.IsZero() {
		out.Former = &last
	}
	return out, nil
}

// getGrantFile returns the contents of a file that is stored for grants. It refuses to return a secret,
// since secrets are given only to nodes.
func (a *api) getGrantFile(r *http.Request) (any, error) {
	kind, name := mux.Vars(r)["kind"], mux.Vars(r)["name"]
	if kind != state.ValueFile {
		return nil, cluster.Errorf(cluster.CodeForbidden, "the cluster shows secrets to nobody: only the nodes that need them get them")
	}

	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	v := s.Grants.Value(kind, name)
	if v == nil {
		return nil, ops.RefuseUnknownValue(kind, name)
	}
	return wire.GrantFile{Value: slices.Clone(v.Content.Reveal()[grants.SaltSize:])}, nil
}
