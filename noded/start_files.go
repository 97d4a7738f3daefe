package noded

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/readiness"
	"rolekey/internal/slack"
	"rolekey/noded/blocklist"
	"rolekey/noded/check"
	"rolekey/noded/identity"
	"rolekey/pki"
	"rolekey/rpc"
)

// masterdFilesTime is the timeout for masterd to compare its files on disk with its state in memory.
const masterdFilesTime = 3 * time.Second

// checkStartFiles reports problems with the files that noded and masterd will need at their next start.
// Each daemon compares its files on disk with its state in memory.
func (m *member) checkStartFiles(ctx context.Context) *readiness.StartFiles {
	report := m.checkMasterdFiles(ctx)
	if check.IsWiped(m.cfg.Paths) {
		report.Faults = append(report.Faults, readiness.FileFault{Kind: readiness.KindWiped, Text: m.cfg.Paths.StateDir() + " was deleted or moved"})
	} else {
		report.Faults = append(report.Faults, readiness.FindFileFaults(ctx, m.listStartFiles())...)
	}

	if _, err := LoadConfig(m.cfg.Paths); err != nil {
		report.Faults = append(report.Faults, readiness.FileFault{Kind: readiness.KindConfig, Text: err.Error()})
	}
	return report
}

func (m *member) checkMasterdFiles(ctx context.Context) *readiness.StartFiles {
	reply, err := m.askMasterdFiles(ctx)
	if err == nil && reply.StartFiles == nil {
		err = errors.New("its reply has no report")
	}

	switch {
	case err == nil:
		return reply.StartFiles
	case m.candidate(m.view()):
		return &readiness.StartFiles{Unchecked: "masterd has not compared its files: " + err.Error()}
	}
	return &readiness.StartFiles{} // only a candidate needs masterd
}

// askMasterdFiles has masterd compare its files on disk with its state in memory.
func (m *machine) askMasterdFiles(ctx context.Context) (reply rpc.LocalKeysReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, masterdFilesTime)
	defer cancel()

	err = m.callMasterd(ctx, http.MethodGet, rpc.LocalKeysState+"?"+readiness.StartFilesQuery+"=1", nil, &reply)
	return reply, err
}

func (m *machine) callMasterd(ctx context.Context, verb, path string, request, reply any) error {
	client := rpc.NewLocalClient(func(ctx context.Context) (net.Conn, error) { return m.cfg.DialLocal(ctx, m.cfg.Paths.MasterdSock()) })
	defer client.Close()
	return client.Do(ctx, verb, path, request, reply)
}

// rewriteStartFiles makes noded and masterd restore their damaged startup files from memory. It calls
// the given function with the outcome of each repair.
func (m *member) rewriteStartFiles(ctx context.Context, note func(done string, err error)) {
	_ = atomicfile.MakeDir(m.cfg.Paths.NodeDir()) // if this fails, the writes below report the error
	readiness.RewriteFaulty(ctx, m.listStartFiles(), note)

	if m.checkMasterdFiles(ctx).HasFault(readiness.KindKeyring, readiness.KindCandidateKey) {
		ctx, cancel := slack.WithTimeout(ctx, repairTimeout)
		defer cancel()
		note("masterd wrote its keys again", m.callMasterd(ctx, http.MethodPost, readiness.RewritePath, struct{}{}, &struct{}{}))
	}
}

// listStartFiles lists the files that newMember must load before this node can reach other nodes, each
// with functions to check and to rewrite it.
func (m *member) listStartFiles() []readiness.StartFile {
	files := []readiness.StartFile{
		describeNodeFile(m.file(identity.File), m.compareIdentity, m.rewriteIdentity),
		describeNodeFile(m.cfg.Paths.CACert(), m.compareCA, m.rewriteCA),
		describeNodeFile(m.file(gossipFile), m.compareGossipKeys, func() error { return m.feed.KeepGossipKeys(&rpc.CertificateReply{}) }),
		describeNodeFile(m.file(termFile), m.checkTerm, m.rewriteTerm),
		describeNodeFile(m.file(blocklist.DenialsFile), m.compareDenials, m.denied.Save),
		describeNodeFile(m.file(blocklist.EvictionsFile), m.compareEvictions, m.evicted.Rewrite),
		describeNodeFile(m.cfg.Paths.CurrentMap(), m.compareMap, m.rewriteMap),
		describeNodeFile(m.cfg.Paths.RosterDir(), m.checkRoster, m.rewriteMap),
	}
	return slices.Concat(files, m.describePair("server", m.certs.Server), m.describePair("node", m.certs.Caller))
}

func describeNodeFile(path string, compare, rewrite func() error) readiness.StartFile {
	return readiness.StartFile{Path: path, Kind: readiness.KindNodeFile, Compare: compare, Rewrite: rewrite}
}

// describePair returns the entries that check and rewrite pair's key file and certificate file. The
// checks avoid pki.Files.Load, because it would complete a pending renewal as a side effect.
func (m *member) describePair(name string, pair *identity.Pair) []readiness.StartFile {
	keyPath, certPath := m.file(name+".key"), m.file(name+".pem")
	getCert := func() *x509.Certificate {
		used, _ := pair.TLS() // TLS never returns an error
		return used.Leaf
	}

	compareKey := func() error {
		key, err := pki.ReadKey(keyPath)
		if err != nil {
			return err
		}
		_, err = pki.NewPair(getCert(), key)
		return readiness.RequireEqual(err == nil, nil)
	}
	rewriteCert := func() error {
		return atomicfile.Write(certPath, pki.EncodeCert(getCert().Raw), atomicfile.Durable(0o644))
	}

	return []readiness.StartFile{
		describeNodeFile(keyPath, compareKey, func() error { return pki.WriteKey(keyPath, pair.Key()) }),
		describeNodeFile(certPath, func() error { return m.compareCert(certPath, getCert()) }, rewriteCert),
	}
}

func (m *member) compareCert(path string, used *x509.Certificate) error {
	text, err := atomicfile.ReadSmall(path)
	if err != nil {
		return err
	}
	stored, err := pki.ParseCert(text)
	if err != nil {
		return err
	}

	if id, err := pki.Identify(stored); err == nil && id.Node != m.id.Node {
		return readiness.ErrForeign
	}
	return readiness.RequireEqual(stored.Equal(used), nil)
}

// compareIdentity returns an error if the identity file differs from the identity in use. It ignores
// the name and the addresses, because noded takes those from the roster at startup.
func (m *member) compareIdentity() error {
	id, err := identity.Read(m.cfg.Paths.NodeDir())
	equal := id != nil && id.Cluster == m.id.Cluster && id.Node == m.id.Node && id.Incarnation == m.id.Incarnation && id.Ports == m.id.Ports
	return readiness.RequireEqual(equal, err)
}

func (m *member) rewriteIdentity() error {
	id := m.id
	id.Follow(m.view())
	return id.Write(m.cfg.Paths.NodeDir())
}

func (m *member) compareCA() error {
	text, err := atomicfile.ReadSmall(m.cfg.Paths.CACert())
	if err != nil {
		return err
	}
	stored, err := pki.ParseRoots(text)
	return readiness.RequireEqual(err == nil && bytes.Equal(stored.Encode(), m.certs.Roots().Encode()), err)
}

func (m *member) rewriteCA() error {
	return atomicfile.Write(m.cfg.Paths.CACert(), m.certs.Roots().Encode(), atomicfile.Durable(0o644))
}

func (m *member) compareGossipKeys() error {
	text, err := atomicfile.ReadSmall(m.file(gossipFile))
	defer clear(text)

	var stored []cluster.Digest
	for key := range slices.Chunk(text, gossip.KeySize) {
		stored = append(stored, cluster.DigestOf(key))
	}
	return readiness.RequireEqual(slices.Equal(stored, m.feed.GossipKeys()), err)
}

// checkTerm returns an error if the raft term on disk is unreadable or newer than the one in memory. A
// newer term would make the node refuse the master after a restart. A missing or older term is
// accepted, as it is at startup.
func (m *member) checkTerm() error {
	stored, err := rpc.OpenTermFile(m.file(termFile))
	return readiness.RequireEqual(err == nil && !stored.Highest().Newer(m.terms.Highest()), err)
}

func (m *member) rewriteTerm() error {
	return atomicfile.Write(m.file(termFile), []byte(m.terms.Highest().String()+"\n"), atomicfile.Durable(0o600))
}

func (m *member) compareDenials() error {
	stored, err := blocklist.OpenDenials(m.cfg.Paths.NodeDir(), m.id.Cluster)
	isSame := func(a, b rpc.Denial) bool { return a.Name == b.Name && slices.Equal(a.Keys, b.Keys) }
	return readiness.RequireEqual(err == nil && slices.EqualFunc(stored.List(), m.denied.List(), isSame), err)
}

func (m *member) compareEvictions() error {
	stored, err := blocklist.OpenEvictions(blocklist.EvictionsConfig{Dir: m.cfg.Paths.NodeDir(), Self: m.id})
	isSame := func(a, b rpc.Eviction) bool { return a.Node == b.Node && a.Incarnation == b.Incarnation }
	return readiness.RequireEqual(err == nil && slices.EqualFunc(stored.List(), m.evicted.List(), isSame), err)
}

func (m *member) compareMap() error {
	used := m.view().Map
	if used == nil || !m.keeper.Ack().Durable {
		// There is no saved map to compare yet. m.keeper may still be saving the map, and reports any
		// failure itself.
		return nil
	}

	saved, err := candmap.OpenFileStore(m.cfg.Paths.MapDir()).Load()
	if err != nil {
		return err
	}
	stored, err := candmap.ParseEnvelope(saved.Current)
	return readiness.RequireEqual(err == nil && bytes.Equal(stored.Encode(), used.Envelope.Encode()), err)
}

// checkRoster returns an error if no usable roster is on disk. An older roster is accepted, as it is at
// startup, because new rosters are saved with a delay.
func (m *member) checkRoster() error {
	used := m.view().Roster
	if used == nil || len(m.keeper.Unsaved()) > 0 {
		// "gnt-cluster verify" has separate reports for a missing roster and for failed writes.
		return nil
	}

	store := candmap.OpenFileStore(m.cfg.Paths.MapDir())
	for hash := range used.Docs() {
		if doc, _ := store.Doc(hash); doc == nil {
			_, err := candmap.ReadStoredRoster(m.cfg.Paths.MapDir())
			return err
		}
	}
	return nil
}

// rewriteMap saves the current map to disk, along with the roster, since the whole directory may be
// gone. If a new map arrives in the meantime, it saves again, so that it does not leave an outdated map
// on disk.
func (m *member) rewriteMap() error {
	store, err := candmap.NewFileStore(m.cfg.Paths.MapDir())
	if err != nil {
		return err
	}

	for {
		v := m.view()
		err := store.SaveCurrent(v.Map.Envelope)
		if v.Roster != nil {
			err = errors.Join(err, store.SyncRoster(v.Roster.Hash(), v.Roster.Docs()))
		}
		if m.view() == v {
			return err
		}
	}
}
