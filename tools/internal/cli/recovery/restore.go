package recovery

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/backup"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/clusterwide"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/flagvalue"
	"rolekey/tools/internal/cli/keyinput"
	"rolekey/tools/internal/output"
)

// restoreFlags are the flags of gnt-cluster restore.
type restoreFlags struct {
	keyinput.KeyFlags
	node        string
	addresses   []string
	maps        string
	ignoreNewer bool
	noRecovery  bool
	yes         bool
}

// NewRestoreCommand returns the command restore.
func NewRestoreCommand(a *core.App) *cobra.Command {
	var f restoreFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "restore {FILE|-} --recovery-key FILE [--identity FILE]",
		Short: "Restore the cluster from a backup onto this machine",
		Example: `  gnt-cluster restore /mnt/cluster.backup --identity /mnt/age.key --recovery-key /mnt/recovery.age --node-name node1.example.com
  gnt-cluster restore /mnt/cluster.backup --identity /mnt/age.key --recovery-key /mnt/recovery.age --maps /mnt/map-of-node7`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return restoreBackup(cmd.Context(), a, args[0], f, cmd.InOrStdin())
		},
	})
	f.AddFlags(cmd)
	s := cmd.Flags()
	s.StringVar(&f.node, "node-name", "", "the node whose place this machine takes (default: the node with this machine's name)")
	s.StringArrayVar(&f.addresses, "address", nil, "this node's address (repeatable; default: from noded.toml, or the machine's only address)")
	s.StringVar(&f.maps, "maps", "", "copy of /var/lib/rolekey/map from a node with a newer map than the backup")
	s.BoolVar(&f.ignoreNewer, "ignore-newer", false, "restore although a node says that it has a newer map")
	s.BoolVar(&f.noRecovery, "no-recovery-key", false, "restore a cluster that has no recovery key; the other nodes must then be added again")
	s.BoolVar(&f.yes, "yes-do-it", false, "confirm that all master candidates are lost, and accept losing the changes made after the backup")
	return cmd
}

func restoreBackup(ctx context.Context, a *core.App, path string, f restoreFlags, in io.Reader) error {
	switch {
	case f.noRecovery == (len(f.Keys) > 0):
		return core.UsageErrorf("Give either --recovery-key, or --no-recovery-key if the cluster has none")
	case !f.yes && (path == "-" || f.UsesStdin()):
		return core.UsageErrorf("The command reads a file from standard input, so it cannot ask a question: give --yes-do-it")
	}
	d, err := keyinput.NewDecrypter(ctx, a, f.KeyFlags, in, path)
	if err != nil {
		return err
	}
	defer d.ClearKeys()
	b, err := d.OpenBackup(path)
	if err != nil {
		return err
	}
	keys, err := d.OpenRecoveryKeys(f.Keys)
	if err != nil {
		return err
	}
	defer keyinput.ClearKeys(keys)
	req, err := f.buildRequest(b)
	if err != nil {
		return err
	}
	defer clear(req.Backup)
	var plan rpc.RecoverReply
	a.PrintNote("Asking the nodes in the backup which map they have...")
	if err := askNoded(ctx, a, rpc.LocalRestore, req, &plan); err != nil {
		return err
	}
	if plan.Durable {
		a.PrintResult("An interrupted restore is completed.")
		clusterwide.WarnOfMachine(ctx, a)
		return awaitMasterRole(ctx, a, plan)
	}
	printRestore(a, b, req, plan)
	if req.Signatures, err = signRecovery(plan.Payload, plan.Recovery, keys); err != nil {
		clearPrepared(ctx, a)
		return err
	}
	if !f.yes && !a.AskQuestion(in, "Are all candidates of the cluster lost, and may all changes after the backup be lost, too?") {
		clearPrepared(ctx, a)
		return &core.ExitError{Code: core.ExitDeclined, Text: "Aborted: the cluster is not restored."}
	}
	req.Payload = plan.Payload
	var done rpc.RecoverReply
	if err := askNoded(ctx, a, rpc.LocalRestore, req, &done); err != nil {
		return err
	}
	clusterwide.WarnOfMachine(ctx, a)
	return awaitMasterRole(ctx, a, done)
}

// clearPrepared removes the files that a restore has prepared but not committed. This
// machine is in no cluster.
func clearPrepared(ctx context.Context, a *core.App) {
	if err := askNoded(ctx, a, rpc.LocalLeave, rpc.LeaveRequest{}, nil); err != nil {
		a.PrintWarning("The prepared files are left, and the next restore uses them: %v", err)
	}
}

// buildRequest returns the request, with the node that this machine will be.
func (f *restoreFlags) buildRequest(b *backup.Backup) (req rpc.RestoreRequest, err error) {
	if f.node == "" {
		if f.node, err = nameIn(b); err != nil {
			return req, err
		}
	}
	if req.Name, err = flagvalue.ParseName(f.node); err != nil {
		return req, err
	}
	if req.Addresses, err = flagvalue.ParseAddresses(f.addresses); err != nil {
		return req, err
	}
	req.Cluster, req.SSHSetup = b.Header.Cluster, b.State.Params.SSHSetup
	req.NoSSHReach = b.State.Params.SSHReach == cluster.ReachNone
	req.IgnoreNewer, req.NoRecovery = f.ignoreNewer, f.noRecovery
	var roster *candmap.Roster
	if f.maps != "" {
		if req.Maps, roster, err = readMaps(f.maps); err != nil {
			return req, fmt.Errorf("read maps in %s: %w", f.maps, err)
		}
		for _, d := range roster.Docs() {
			req.Docs = append(req.Docs, d)
		}
	}
	req.Node, req.Incarnation = identityOf(b, roster, req.Name)
	var text bytes.Buffer
	if err := backup.Write(&text, b); err != nil {
		return req, err
	}
	req.Backup = text.Bytes()
	return req, nil
}

// nameIn returns this machine's name. It is the short one if only that is in the backup.
func nameIn(b *backup.Backup) (string, error) {
	name, err := clusterwide.FindMachineName(clusterwide.HostsFile)
	short, _, _ := strings.Cut(name, ".")
	if b.State.NodeByName(cluster.Name(name)) == nil && b.State.NodeByName(cluster.Name(short)) != nil {
		return short, err
	}
	return name, err
}

// identityOf returns the identity of the named node: the next incarnation of a node in the
// backup, or a new node.
func identityOf(b *backup.Backup, roster *candmap.Roster, name cluster.Name) (cluster.NodeID, uint64) {
	if roster != nil {
		if n := roster.ByName(name); n != nil {
			return n.UUID, max(n.Incarnation+1, b.State.NextIncarnation(n.UUID))
		}
	}
	if n := b.State.NodeByName(name); n != nil {
		return n.UUID, b.State.NextIncarnation(n.UUID)
	}
	return cluster.NewUUID(), 1
}

// readMaps reads the map folder of a node, or a copy of it.
func readMaps(dir string) ([]candmap.Envelope, *candmap.Roster, error) {
	if _, err := os.Stat(dir); err != nil { // otherwise the store would create it
		return nil, nil, err
	}
	store, err := candmap.NewFileStore(dir)
	if err != nil {
		return nil, nil, err
	}
	saved, err := store.Load()
	if err != nil {
		return nil, nil, err
	}
	current, err := candmap.ParseEnvelope(saved.Current)
	if err != nil {
		return nil, nil, err
	}
	newest, err := candmap.Genesis(current, current.Hash())
	if err != nil {
		return nil, nil, err
	}
	roster, err := candmap.AssembleRoster(newest.Roster, func(d cluster.Digest) []byte {
		doc, err := store.Doc(d)
		if err != nil {
			return nil
		}
		return doc
	})
	if err != nil {
		return nil, nil, explainMissingDocuments(err)
	}
	links := slices.DeleteFunc(saved.Links, func(l candmap.Link) bool { return !newest.At().Newer(l.At) })
	slices.SortFunc(links, func(x, y candmap.Link) int { return x.At.Compare(y.At) })
	var maps []candmap.Envelope
	for _, l := range limitLinks(links) {
		if env, err := store.Link(l); err == nil {
			maps = append(maps, env)
		} else if l.Authority { // a node does not sync the others, and the newest map does not need them
			return nil, nil, err
		}
	}
	return append(maps, current), roster, nil
}

// limitLinks returns as many maps as masterd follows at once. Each may show a key that was revoked
// later, but those that change the voters are needed to verify the rest, and so go first.
func limitLinks(links []candmap.Link) []candmap.Link {
	for len(links) >= candmap.MaxChain {
		oldest := max(slices.IndexFunc(links, func(l candmap.Link) bool { return !l.Authority }), 0)
		links = slices.Delete(links, oldest, oldest+1)
	}
	return links
}

// explainMissingDocuments adds a hint to the error if documents are missing. A node writes documents that
// it could fetch again a moment after the map.
func explainMissingDocuments(err error) error {
	if cluster.CodeOf(err) != cluster.CodeNotFound {
		return err
	}
	return cluster.Errorf(cluster.CodeNotFound, "%v", err).
		WithHint("the directory was copied before the node had written its newest roster: copy it again. If the error stays, copy the directory of another node")
}

// printRestore prints what the restore will do.
func printRestore(a *core.App, b *backup.Backup, req rpc.RestoreRequest, plan rpc.RecoverReply) {
	h := b.Header
	a.PrintResult("Backup of cluster %s, made %s ago: %s on %s, map %s",
		h.Name, a.Now().Sub(h.Created).Round(time.Minute), output.FormatTime(h.Created), h.Node, h.Version)
	as := "a new node"
	if req.Incarnation > 1 {
		as = fmt.Sprintf("with a new identity: the machine that was %s before is refused from now on", req.Name)
	}
	a.PrintResult("This machine will be %s, %s", plan.Node, as)
	printRecovery(a, a.PrintResult, plan)
	a.PrintWarning("Nodes that were removed and roles that were taken away after map %s return. Check this list:", plan.From)
	for _, n := range b.State.SortedNodes() {
		if !slices.Contains(plan.Removed, n.Name) {
			a.PrintWarning("  %s (%s)", n.Name, n.Flags.Role(b.State.Master == n.UUID))
		}
	}
	if access := b.State.Access().Without(plan.Lost); len(access) > 0 {
		printAccess(a, "So does access of people and of users of the remote API. Check this list, too:", access)
	}
	if plan.Recovery.Threshold == 0 {
		a.PrintWarning("The cluster has no recovery key, so no node follows automatically. Add each one again, or run noded trust HASH on it.")
	}
}
