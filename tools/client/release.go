package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// The oldest release with whose daemons the commands work is minMajor.minMinor.0.
const minMajor, minMinor = 0, 10

// IsTooOld reports whether a program's version is below that of the oldest release with which the
// commands work. A version that does not begin with two numbers yields known == false.
func IsTooOld(version string) (tooOld, known bool) {
	var major, minor int
	if _, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d", &major, &minor); err != nil {
		return false, false
	}
	return cmp.Or(cmp.Compare(major, minMajor), cmp.Compare(minor, minMinor)) < 0, true
}

// serverFacts is what the responses of a server have shown about its release.
type serverFacts struct {
	url     string
	hasGate bool       // the server itself refuses changes below cluster.MinFeatureLevel
	info    *wire.Info // nil until the server has been asked for it
}

// recordServer updates c.facts from the headers h of a response.
func (c *Client) recordServer(url string, h http.Header) {
	level, _ := strconv.Atoi(h.Get(wire.MinLevelHeader)) // 0 if the header is missing
	seen := serverFacts{url: url, hasGate: level >= cluster.MinFeatureLevel}
	if old := c.getFacts(url); old == nil || old.hasGate != seen.hasGate {
		c.facts.Store(&seen)
	}
}

// getFacts returns what is known about the server at url, or nil if it has not answered yet.
func (c *Client) getFacts(url string) *serverFacts {
	if f := c.facts.Load(); f != nil && f.url == url {
		return f
	}
	return nil
}

// fetchInfo returns the description of the cluster by the server at url, to which r is addressed. The
// result is nil if that server enforces cluster.MinFeatureLevel itself. Such a server needs no request
// if it has answered one already. Otherwise it is asked for /version, which involves no other voter.
func (c *Client) fetchInfo(ctx context.Context, url string, r *Request) (*wire.Info, error) {
	ask := Request{Method: http.MethodGet, Path: "/version", ID: rpc.NewRequestID(), server: url, maySkip: r.maySkip, isProbe: true}
	if c.getFacts(url) == nil {
		if err := c.exchange(ctx, &ask); err != nil && c.getFacts(url) == nil {
			return nil, err
		}
	}
	if f := c.getFacts(url); f != nil && (f.hasGate || f.info != nil) {
		return f.info, nil
	}

	// An outdated state will do, because the feature level never falls.
	info := new(wire.Info)
	ask.Path, ask.Out, ask.allowUnconfirmed = "/2/info", info, !c.remote
	if err := c.exchange(ctx, &ask); err != nil {
		return nil, err
	}
	c.facts.Store(&serverFacts{url: url, info: info})
	return info, nil
}

// checkChange returns an error unless the change r may be sent to the server at url. The masters of old
// releases ignore some options, even that of a dry run, and the commands cannot follow their jobs.
// No such master runs at cluster.MinFeatureLevel, so the level decides.
func (c *Client) checkChange(ctx context.Context, url string, r *Request) error {
	info, err := c.fetchInfo(ctx, url, r)
	if cluster.CodeOf(err) == cluster.CodeForbidden {
		return nil // a caller who may not read can only fetch the person's own certificates
	}
	if err != nil {
		return markUnsent(err)
	}
	if info == nil || info.Rolekey.FeatureLevel >= cluster.MinFeatureLevel {
		return nil
	}

	return cluster.Errorf(cluster.CodeConflict, "%s, and this command needs level %d; nothing was changed", describeRelease(info), cluster.MinFeatureLevel).
		WithHint("%s To refuse a person meanwhile, run on each node: noded deny NAME", upgradeAdvice)
}

// checkAnswer returns an error if the server at url, which has answered the read r, is too old. Its
// answer may lack the fields that report a problem, and would then pass for a good one.
func (c *Client) checkAnswer(ctx context.Context, url string, r *Request) error {
	info, err := c.fetchInfo(ctx, url, r)
	if err != nil && c.getFacts(url) == nil {
		return err
	}
	// A server that refuses /2/info has no state, or serves this caller only the person's own certificates.
	// Its answer is then no statement about the cluster.
	if info == nil || info.Rolekey.FeatureLevel >= cluster.MinFeatureLevel {
		return nil
	}
	if tooOld, known := IsTooOld(info.SoftwareVersion); known && !tooOld {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "%s, which is too old for this command", describeRelease(info)).WithHint("%s", upgradeAdvice)
}

var upgradeAdvice = fmt.Sprintf("use the commands of the cluster's release, or upgrade all nodes to %d.%d.0 and remove /etc/rolekey/hold-feature-level on them.",
	minMajor, minMinor)

func describeRelease(info *wire.Info) string {
	return fmt.Sprintf("%s runs Rolekey %.40s at feature level %d", cmp.Or(info.Rolekey.Self, "the master"), info.SoftwareVersion, info.Rolekey.FeatureLevel)
}

// markUnsent adapts the error of a request that precedes a change, so that the change does not count as
// possibly executed.
func markUnsent(err error) error {
	if e, ok := errors.AsType[*retryableError](err); ok {
		e.unsure = false
	}
	if e, ok := errors.AsType[*unreachableError](err); ok {
		e.wasSent = false
	}
	return err
}
