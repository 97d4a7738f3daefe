package services

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/slack"
	"rolekey/masterd/rapi/wire"
	"rolekey/pki"
	"rolekey/pki/services"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/core"
)

// How long one candidate may take to answer. kubectl waits for a check at each call.
const (
	checkLimit = 2 * time.Second
	issueLimit = 10 * time.Second
)

// fetcher gets the certificates of one grant into a folder. It remembers the master candidates
// there and asks them in turn, because kubectl must renew also after a failover.
type fetcher struct {
	client *apiclient.Client
	folder *fetchFolder
	path   string
	now    func() time.Time
}

func openFetcher(ctx context.Context, a *core.App, grant, dir string) (*fetcher, error) {
	folder, err := lockFetchFolder(ctx, dir, grant, a.Client.URL())
	if err != nil {
		return nil, err
	}
	return &fetcher{a.Client, folder, "/2/grants/certificates/" + grant, a.Now}, nil
}

// fetchCredential makes a key, gets its certificate and stores both. It tries for that long.
func (f *fetcher) fetchCredential(ctx context.Context, limit time.Duration) (*personCredential, error) {
	key, err := pki.GenerateKey()
	if err != nil {
		return nil, err
	}
	csr, err := pki.NewCSR(key)
	if err != nil {
		return nil, err
	}

	var got wire.PersonCertificate
	r := apiclient.Request{Method: http.MethodPost, Path: f.path, In: wire.PersonCertificateRequest{CSR: csr}, Out: &got, ID: rpc.NewRequestID()}
	if err := apiclient.Retry(ctx, func(bool) error { return f.askMaster(ctx, &r, limit) }); err != nil {
		return nil, err
	}

	keyPEM, err := services.KeyPEM(key)
	if err != nil {
		return nil, err
	}
	c, err := parseCredential(append(services.PEM(services.PEMCertificate, got.Certificate), keyPEM...))
	if err != nil {
		return nil, fmt.Errorf("check the certificate that the master sent: %w", err)
	}

	if now := f.now(); !now.Before(c.cert.NotAfter) {
		return nil, cluster.Errorf(cluster.CodeUnavailable, "The new certificate is not stored: it is valid from %s to %s, and this machine's clock shows %s",
			clocks.FormatTime(c.cert.NotBefore), clocks.FormatTime(c.cert.NotAfter), clocks.FormatTime(now)).
			WithHint("compare the clocks of this machine and the master: timedatectl")
	}

	return c, f.folder.writeFiles(c, got.Roots)
}

// askMaster makes one attempt. A repetition after a lost answer leaves an unused certificate.
func (f *fetcher) askMaster(ctx context.Context, r *apiclient.Request, limit time.Duration) error {
	err := f.learnCandidates(ctx)
	if err == nil {
		err = f.askCandidates(ctx, r, issueLimit)
	}
	if mayAnswerElsewhere(err) {
		return apiclient.MarkRetryable(err, limit)
	}
	return err
}

// learnCandidates brings the list of candidates up to date. It fails if none answers.
func (f *fetcher) learnCandidates(ctx context.Context) error {
	if err := f.askCandidates(ctx, &apiclient.Request{Method: http.MethodGet, Path: f.path, ID: rpc.NewRequestID()}, issueLimit); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, issueLimit)
	defer cancel()
	if urls := f.client.FetchCandidates(ctx); len(urls) > 1 { // the first one has just answered
		f.folder.record.Candidates = urls
	}
	return nil
}

// checkCredential asks whether to keep a certificate, and stores the authority's present roots.
func (f *fetcher) checkCredential(ctx context.Context, c *personCredential) (wire.Freshness, error) {
	var got wire.PersonCertificateCheck
	r := apiclient.Request{Method: http.MethodGet, Path: f.path + "?serial=" + c.formatSerial(), Out: &got, ID: rpc.NewRequestID()}
	if err := f.askCandidates(ctx, &r, checkLimit); err != nil {
		return "", err
	}
	return got.Status, f.folder.writeFiles(c, got.Roots)
}

// askCandidates sends a request to one candidate after the other, until one answers or refuses
// it. That one is asked first the next time.
func (f *fetcher) askCandidates(ctx context.Context, r *apiclient.Request, limit time.Duration) (first error) {
	record := &f.folder.record
	for _, url := range removeRepeats(append(slices.Clone(record.Candidates), record.URL)) {
		err := f.askCandidate(ctx, url, r, limit)
		if !mayAnswerElsewhere(err) {
			record.Candidates = removeRepeats(append([]string{url}, record.Candidates...))
			return explainRefusal(err)
		}
		if first == nil {
			first = err
		}
	}
	return first
}

func (f *fetcher) askCandidate(ctx context.Context, url string, r *apiclient.Request, limit time.Duration) error {
	limited, cancel := slack.WithTimeout(ctx, limit)
	defer cancel()
	f.client.SetURL(url)
	err := f.client.CallOnce(limited, r)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return cluster.Errorf(cluster.CodeUnavailable, "no answer from %s within %s", url, limit)
	}
	return err
}

func removeRepeats(list []string) (out []string) {
	for _, s := range list {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// mayAnswerElsewhere reports whether an error is about the candidate that was asked.
func mayAnswerElsewhere(err error) bool {
	codes := []cluster.Code{cluster.CodeUnavailable, cluster.CodeNotMaster, cluster.CodeNoQuorum, cluster.CodeMapStale, cluster.CodeNoMap}
	return apiclient.IsRetryable(err) || slices.Contains(codes, cluster.CodeOf(err))
}

// isTransient reports whether an error says nothing about the caller's access.
func isTransient(err error) bool {
	return mayAnswerElsewhere(err) || cluster.CodeOf(err) == cluster.CodeBusy
}

func explainRefusal(err error) error {
	switch cluster.CodeOf(err) {
	case cluster.CodeUnauthorized:
		return cluster.Errorf(cluster.CodeUnauthorized, "Unauthorized: the cluster does not accept your administrator's certificate").
			WithHint("it was removed, replaced or suspended, or your access has expired. On the master: gnt-cluster admin list")
	case cluster.CodeNotFound:
		return cluster.Errorf(cluster.CodeNotFound, "the cluster runs a release without certificates for people").WithHint("upgrade its nodes")
	}
	return err
}
