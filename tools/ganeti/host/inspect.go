package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/buildinfo"
	"rolekey/internal/report/textform"
	"rolekey/rpc"
	"rolekey/tools/client"
	"rolekey/tools/ganeti"
	"rolekey/tools/nodereport"
)

// Inspect implements ganeti.Machine. On a machine that is not a Ganeti node, the node and cluster names
// in the result are empty.
func (l *Local) Inspect(ctx context.Context) (ganeti.Facts, error) {
	f := ganeti.Facts{
		RolekeyVersion: buildinfo.Version(),
		OpenSSHVersion: readOpenSSHVersion(ctx),
		HostKey:        l.readHostKey(),
		OwnKeys:        l.listOwnKeys(),
		Installed:      l.ReadInstalled(),
		OffersOwnKey:   atomicfile.Exists(l.layout.In(offerFile)),
		KeepsRecord:    true,
		KeyFiles:       l.askKeyFiles(ctx),
	}
	f.Defects = l.listDefects(ctx, f.Installed)

	err := errors.Join(l.inspectGaneti(&f), l.inspectKeys(&f), l.inspectKnownHosts(&f), l.inspectNoded(ctx, &f), context.Cause(ctx))
	if err != nil {
		return ganeti.Facts{}, fmt.Errorf("inspect the machine: %w", err)
	}

	f.Identities, f.Unproved = l.listIdentities(ctx, f.Name)
	return f, nil
}

func (l *Local) inspectGaneti(f *ganeti.Facts) (err error) {
	if f.GanetiVersion, err = l.readGanetiVersion(); err != nil {
		return err
	}
	if f.CandidateCerts, err = l.readCandidateCerts(); err != nil {
		return err
	}

	if f.Name, f.Master, err = l.ReadNames(); err == nil {
		f.ClusterName, err = l.readName("cluster_name")
	}
	if errors.Is(err, ErrNoGaneti) {
		return nil
	}
	return err
}

func (l *Local) inspectKeys(f *ganeti.Facts) error {
	listed, err := readPairs(l.inGaneti(listedFile), " ")
	f.Listed = indexPairs(listed)
	for _, p := range listed {
		if k, ok := parsePlainKey(p.value); ok {
			f.ListedKeys = append(f.ListedKeys, k.Key.Fingerprint())
		}
	}

	var authorizedErr, retiredErr, recordErr error
	f.Authorized, authorizedErr = l.listAuthorized()
	f.Retired, retiredErr = l.listSaved(slices.Sorted(maps.Values(retiredFiles))...)
	f.Record, recordErr = l.readRecord()
	earlier, earlierErr := l.listSaved(archiveFile)
	f.RetiredEarlier = ganeti.ListFingerprints(earlier)
	return errors.Join(err, authorizedErr, retiredErr, recordErr, earlierErr)
}

// inspectKnownHosts reads Ganeti's known_hosts file into f.KnownHosts. It does so only on Ganeti's
// master, since the master copies this file to all nodes.
func (l *Local) inspectKnownHosts(f *ganeti.Facts) error {
	if f.Name != f.Master {
		return nil
	}
	text, err := readOptional(l.inGaneti(knownHostsFile))
	for line := range strings.Lines(string(text)) {
		f.KnownHosts = append(f.KnownHosts, strings.TrimSuffix(line, "\n"))
	}
	return err
}

// askKeyFiles asks the local noded about the files in which sshd looks for root's keys. It returns nil
// if the request fails.
func (l *Local) askKeyFiles(ctx context.Context) *ganeti.KeyFiles {
	var reply rpc.LocalRootKeysReply
	if l.callNoded(ctx, http.MethodPost, rpc.LocalRootKeys, rpc.LocalRootKeysRequest{}, &reply) != nil {
		return nil
	}
	files := &ganeti.KeyFiles{
		Paths:          reply.Files,
		Written:        reply.Written,
		Problems:       reply.Problems,
		HasOtherSource: reply.OtherKeys,
		Emergency:      reply.Emergency,
		Obstacle:       reply.Obstacle,
	}
	for _, k := range reply.Keys {
		if !k.Refuses {
			files.Lines = append(files.Lines, describeLine(k.Key, k.Options, k.Comment, k.File))
		}
	}
	return files
}

// AskSSHD implements ganeti.Machine.
func (l *Local) AskSSHD(ctx context.Context, keys []cluster.SSHKey) (map[string]bool, error) {
	var reply rpc.LocalRootKeysReply
	err := l.callNoded(ctx, http.MethodPost, rpc.LocalRootKeys, rpc.LocalRootKeysRequest{Offer: keys}, &reply)
	accepted := map[string]bool{}
	for _, o := range reply.Offers {
		if o.Refused || o.AcceptedBy != "" {
			accepted[o.Key] = !o.Refused
		}
	}
	return accepted, err
}

// inspectNoded asks the local noded which Rolekey cluster the machine belongs to, and sets f.Member and
// f.Obstacles. It runs "noded check" only on a machine that has not joined a cluster yet.
func (l *Local) inspectNoded(ctx context.Context, f *ganeti.Facts) error {
	var status rpc.LocalStatusReply
	if err := l.callNoded(ctx, http.MethodGet, rpc.LocalStatus, nil, &status); err != nil {
		f.Obstacles = []string{textform.FormatObstacle(fmt.Sprintf("noded does not answer (%v)", err), "systemctl enable --now rolekey-noded rolekey-masterd")}
		owner, err := l.findOwner()
		if !owner.Cluster.IsZero() {
			f.Member = owner.Cluster.String()
		}
		return err
	}

	switch status.State {
	case "member":
		f.Member = status.Cluster.String()
	case "removed":
		f.Member = status.Cluster.String()
		f.Obstacles = []string{
			textform.FormatObstacle("the machine was removed from its Rolekey cluster", "noded leave --yes, which deletes its keys, maps and grants"),
		}
	default:
		f.Obstacles = l.listObstacles(ctx)
	}
	return nil
}

func (l *Local) listObstacles(ctx context.Context) (obstacles []string) {
	reply, err := l.runNodedCheck(ctx)
	if err != nil {
		return []string{"noded check: " + nodereport.DescribeCheckFailure(err).Unchecked[0].Reason}
	}
	for _, finding := range reply.Findings {
		if finding.Severity == rpc.CheckFatal {
			obstacles = append(obstacles, textform.FormatObstacle(finding.Text, finding.Remedy))
		}
	}
	return obstacles
}

func (l *Local) runNodedCheck(ctx context.Context) (rpc.CheckReply, error) {
	return nodereport.FetchCheck(rpc.CheckRequest{}, func(verb, path string, req, resp any) error {
		return l.callNoded(ctx, verb, path, req, resp)
	})
}

func (l *Local) callNoded(ctx context.Context, verb, path string, req, resp any) error {
	ctx, cancel := context.WithTimeout(ctx, shortCall/2)
	defer cancel()
	dial := func(ctx context.Context) (net.Conn, error) { return client.DialDaemon(ctx, l.layout.NodedSock()) }
	client := rpc.NewLocalClient(dial, 0, uint32(os.Geteuid()))
	defer client.Close()
	return client.Do(ctx, verb, path, req, resp)
}
