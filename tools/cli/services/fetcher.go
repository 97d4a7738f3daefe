package services

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/masterd/rapi/wire"
	"rolekey/pki"
	"rolekey/pki/services"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
)

// Timeouts for one master candidate to check or to issue a certificate. The timeout for checks is short
// because every kubectl invocation waits for one.
const (
	checkTimeout = 2 * time.Second
	issueTimeout = 10 * time.Second
)

// fetcher fetches a person's certificates for one grant into a directory. The directory also stores the
// URLs of all master candidates. The fetcher tries these URLs one after another, so that certificates
// for kubectl can still be renewed after a master failover.
type fetcher struct {
	client *client.Client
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

// fetchCredential generates a key, has the master issue a certificate for it, and stores both. limit is
// how long it keeps retrying while no master is available.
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
	r := client.Request{Method: http.MethodPost, Path: f.path, In: wire.PersonCertificateRequest{CSR: csr}, Out: &got, ID: rpc.NewRequestID()}
	if err := client.Retry(ctx, func(bool) error { return f.askMaster(ctx, &r, limit) }); err != nil {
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

// askMaster makes one attempt to send the certificate request r to the master. If no master is
// available, the error is marked as retryable, and limit sets how long the retries may go on. If
// only the master's reply was lost, a retry issues a second certificate, and the first is never
// used.
func (f *fetcher) askMaster(ctx context.Context, r *client.Request, limit time.Duration) error {
	err := f.learnCandidates(ctx)
	if err == nil {
		err = f.askCandidates(ctx, r, issueTimeout)
	}
	if mayAnswerElsewhere(err) {
		return client.MarkRetryable(err, limit)
	}
	return err
}

// learnCandidates refreshes the stored list of master candidates' URLs. It fails if no candidate
// answers.
func (f *fetcher) learnCandidates(ctx context.Context) error {
	if err := f.askCandidates(ctx, &client.Request{Method: http.MethodGet, Path: f.path, ID: rpc.NewRequestID()}, issueTimeout); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, issueTimeout)
	defer cancel()
	// The first URL is that of the candidate that has just answered, so a list with only one entry
	// contains nothing new.
	if urls := f.client.FetchCandidates(ctx); len(urls) > 1 {
		f.folder.record.Candidates = urls
	}
	return nil
}

// checkCredential asks the cluster whether the certificate in c is still current. It also stores the
// CA's current root certificates, which come with the reply.
func (f *fetcher) checkCredential(ctx context.Context, c *personCredential) (wire.Freshness, error) {
	var got wire.PersonCertificateCheck
	r := client.Request{Method: http.MethodGet, Path: f.path + "?serial=" + c.formatSerial(), Out: &got, ID: rpc.NewRequestID()}
	if err := f.askCandidates(ctx, &r, checkTimeout); err != nil {
		return "", err
	}
	return got.Status, f.folder.writeFiles(c, got.Roots)
}

// askCandidates sends the request r to one master candidate after another, until a candidate answers or
// rejects the request. That candidate is tried first the next time. The parameter limit is the
// timeout for each candidate. If all candidates are unavailable, the first error is returned.
func (f *fetcher) askCandidates(ctx context.Context, r *client.Request, limit time.Duration) (first error) {
	record := &f.folder.record
	for _, url := range removeRepeats(slices.Concat(record.Candidates, []string{record.URL}, f.client.ListURLs())) {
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

func (f *fetcher) askCandidate(ctx context.Context, url string, r *client.Request, limit time.Duration) error {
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

// mayAnswerElsewhere reports whether err is specific to the master candidate that was asked, so that
// another candidate might answer the request.
func mayAnswerElsewhere(err error) bool {
	codes := []cluster.Code{cluster.CodeUnavailable, cluster.CodeNotMaster, cluster.CodeNoQuorum, cluster.CodeMapStale, cluster.CodeNoMap}
	return client.IsRetryable(err) || slices.Contains(codes, cluster.CodeOf(err))
}

// isTransient reports whether err means that the cluster is unavailable or busy, rather than that it
// has refused the caller.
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
