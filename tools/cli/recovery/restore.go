package recovery

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/backup"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/cli/clusterwide"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// restoreFlags are the flags of gnt-cluster restore.
type restoreFlags struct {
	core.KeyFlags
	node         string
	addresses    []string
	maps         string
	ignoreNewer  bool
	ignoreMaster bool
	dryRun       bool
	noRecovery   bool
	yes          bool
}

// NewRestoreCommand returns the "gnt-cluster restore" command.
func NewRestoreCommand(a *core.App) *cobra.Command {
	var f restoreFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "restore {FILE|-} --recovery-key FILE [--identity FILE]",
		Short: "Restore the cluster from a backup onto this machine",
		Example: `  gnt-cluster restore /mnt/cluster.backup --identity /mnt/age.key --recovery-key /mnt/recovery.age --dry-run
  gnt-cluster restore /mnt/cluster.backup --identity /mnt/age.key --recovery-key /mnt/recovery.age --node-name node1.example.com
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
	s.BoolVar(&f.ignoreMaster, "ignore-running-master", false, "restore although the cluster's master is running, and take its nodes over")
	s.BoolVar(&f.dryRun, "dry-run", false, "check that backup, recovery key and nodes fit together, but change nothing")
	s.BoolVar(&f.noRecovery, "no-recovery-key", false, "restore a cluster that has no recovery key; the other nodes must then be added again")
	s.BoolVar(&f.yes, "yes-do-it", false, "confirm that all master candidates are lost, and accept losing the changes made after the backup")
	return cmd
}

func restoreBackup(ctx context.Context, a *core.App, path string, f restoreFlags, in io.Reader) error {
	switch {
	case f.noRecovery == (len(f.Keys) > 0):
		return console.UsageErrorf("Give either --recovery-key, or --no-recovery-key if the cluster has none")
	case !f.yes && !f.dryRun && (path == "-" || f.UsesStdin()):
		return console.UsageErrorf("The command reads a file from standard input, so it cannot ask a question: give --yes-do-it")
	}

	d, err := core.NewDecrypter(ctx, a, f.KeyFlags, in, path)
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
	defer core.ClearKeys(keys)

	req, err := f.buildRequest(b)
	if err != nil {
		return err
	}
	defer clear(req.Backup)

	plan, err := planRestore(ctx, a, req, keys)
	switch {
	case err != nil:
		return err
	case f.dryRun:
		return finishDryRestore(a, b.Header, plan)
	case len(plan.Restore.Refusals) > 0:
		return plan.Restore.Refusals[0].Error
	case !plan.Restore.Interrupted:
		printRestore(a, a.PrintResult, b.Header, plan)
		if !f.yes && !a.AskQuestion(in, "Are all candidates of the cluster lost, and may all changes after the backup be lost, too?") {
			return &console.ExitError{Code: console.ExitDeclined, Text: "Aborted: the cluster is not restored."}
		}
	}

	done, err := commitRestore(ctx, a, req, keys)
	if err != nil {
		return err
	}

	if plan.Restore.Interrupted {
		printRestore(a, a.PrintResult, b.Header, done)
		a.PrintResult("An interrupted restore is completed.")
	} else if len(plan.Restore.Confirmed) > 0 {
		// Some nodes confirmed the restored map during planning, so the plan had no warning.
		// commitRestore has queried the nodes again; warn if no node confirmed the map this time.
		warnOfUnconfirmedMap(a, b.Header, done)
	}

	return finishRestore(ctx, a, done)
}

// planRestore performs a dry run of the restore and checks the recovery keys. Every restore begins with
// this step, so that no file is created before the administrator has confirmed the plan.
func planRestore(ctx context.Context, a *core.App, req rpc.RestoreRequest, keys []ed25519.PrivateKey) (plan rpc.RecoverReply, err error) {
	req.DryRun = true
	if plan, err = callRestore(ctx, a, req); err != nil || plan.Restore.Interrupted {
		return plan, err
	}
	if misfit := checkRecoveryKeys(plan, keys); misfit != nil {
		plan.Restore.Refusals = append(plan.Restore.Refusals, rpc.RestoreRefusal{Reason: rpc.ReasonRecoveryKey, Error: misfit})
	}
	return plan, nil
}

// commitRestore signs the restored cluster's first map with the recovery keys, and puts that map in
// force. If an earlier restore was interrupted, commitRestore completes that restore instead.
func commitRestore(ctx context.Context, a *core.App, req rpc.RestoreRequest, keys []ed25519.PrivateKey) (rpc.RecoverReply, error) {
	offer, err := callRestore(ctx, a, req)
	if err != nil || offer.Durable {
		return offer, err
	}
	if req.Signatures, err = signRecovery(offer.Payload, offer.Recovery, keys); err != nil {
		return offer, err
	}
	req.Payload = offer.Payload
	return callRestore(ctx, a, req)
}

func callRestore(ctx context.Context, a *core.App, req rpc.RestoreRequest) (reply rpc.RecoverReply, err error) {
	if err = askNoded(ctx, a, rpc.LocalRestore, req, &reply); err == nil && reply.Restore == nil {
		err = cluster.Errorf(cluster.CodeConflict, "the daemons of this machine run an older release than this command, and may have prepared a restore").
			WithHint("systemctl restart rolekey-noded rolekey-masterd; then noded status says where this machine stands")
	}
	return reply, err
}

// checkRecoveryKeys verifies that the given private keys can sign the restored cluster's map. The keys
// are compared with the recovery keys in the newest known map. The error explains any mismatch to the
// user.
func checkRecoveryKeys(plan rpc.RecoverReply, keys []ed25519.PrivateKey) *cluster.Error {
	given := map[cluster.Digest]bool{}
	for _, k := range keys {
		public := candmap.PublicHalf(k)
		digest := cluster.DigestOf(public)
		given[digest] = true

		switch {
		case slices.Contains(plan.Restore.ReplacedKeys, digest):
			return cluster.Errorf(cluster.CodeBadFormat, "a given recovery key was replaced, and map %s does not accept it", plan.From).
				WithHint("give the present recovery key, even if the backup is older than that key")
		case plan.Recovery.Threshold == 0:
			return cluster.Errorf(cluster.CodeBadFormat, "a given recovery key does not belong to this cluster, which has none in map %s", plan.From).
				WithHint("if the key is newer than that map, give a surviving node's maps with --maps; otherwise give --no-recovery-key")
		case !slices.ContainsFunc(plan.Recovery.Keys, func(w candmap.SigningKey) bool { return bytes.Equal(w, public) }):
			return cluster.Errorf(cluster.CodeBadFormat, "a given recovery key does not belong to this cluster, according to map %s", plan.From).
				WithHint("if the key was replaced after that map, give a surviving node's maps with --maps; if no node has survived, give the former key")
		}
	}

	if len(given) < int(plan.Recovery.Threshold) {
		return cluster.Errorf(cluster.CodeBadFormat, "only %d recovery keys are given, but %d must sign", len(given), plan.Recovery.Threshold).
			WithHint("give each one with --recovery-key")
	}
	return nil
}

// buildRequest builds the request to restore the backup b, including the identity of the node that this
// machine will become.
func (f *restoreFlags) buildRequest(b *backup.Backup) (req rpc.RestoreRequest, err error) {
	if f.node == "" {
		if f.node, err = nameIn(b); err != nil {
			return req, err
		}
	}
	if req.Name, err = core.ParseName(f.node); err != nil {
		return req, err
	}
	if req.Addresses, err = core.ParseAddresses(f.addresses); err != nil {
		return req, err
	}

	req.Cluster = b.Header.Cluster
	req.SSHSetup = b.State.Params.SSHSetup
	req.NoSSHReach = b.State.Params.SSHReach == cluster.ReachNone
	req.IgnoreNewer = f.ignoreNewer
	req.IgnoreRunningMaster = f.ignoreMaster
	req.NoRecovery = f.noRecovery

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

// nameIn returns this machine's host name for use as its node name. If the backup b has a node with the
// short host name but none with the full name, it returns the short name.
func nameIn(b *backup.Backup) (string, error) {
	name, err := clusterwide.FindMachineName(clusterwide.HostsFile)
	short, _, _ := strings.Cut(name, ".")
	if b.State.NodeByName(cluster.Name(name)) == nil && b.State.NodeByName(cluster.Name(short)) != nil {
		return short, err
	}
	return name, err
}

// identityOf returns the UUID and incarnation number that this machine gets as the named node. A node
// that is in roster (which may be nil) or in the backup keeps its UUID and gets the next incarnation.
// Any other name gets a new UUID.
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

// readMaps reads a node's map directory, or a copy of it. It returns the signed maps, oldest first, and
// the roster of the newest map.
func readMaps(dir string) ([]candmap.Envelope, *candmap.Roster, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, nil, err
	}

	store := candmap.OpenFileStore(dir)
	saved, err := store.Load()
	if err != nil {
		return nil, nil, err
	}
	if len(saved.Current) == 0 {
		return nil, nil, cluster.Errorf(cluster.CodeNotFound, "the directory has no map").
			WithHint("give a copy of /var/lib/rolekey/map, which contains current.json")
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
		} else if l.Authority {
			// This map changes the signing keys, so the newest map cannot be verified without it. Other
			// unreadable maps are skipped. They are not needed, and a crash can damage them because
			// nodes write them without fsync.
			return nil, nil, err
		}
	}

	return append(maps, current), roster, nil
}

// limitLinks trims a list of older maps, because masterd accepts at most candmap.MaxChain maps,
// including the newest map. As many maps as possible are kept, since any old map may show a key that
// was revoked later. Maps that change the voters are needed to verify the others, and so are dropped
// last.
func limitLinks(links []candmap.Link) []candmap.Link {
	for len(links) >= candmap.MaxChain {
		oldest := max(slices.IndexFunc(links, func(l candmap.Link) bool { return !l.Authority }), 0)
		links = slices.Delete(links, oldest, oldest+1)
	}
	return links
}

// explainMissingDocuments adds a hint to err if the roster's files are missing from a copy of a node's
// map directory. A node writes these files a moment after the map, since it could fetch them again
// after a crash. A copy that is made in that moment is incomplete.
func explainMissingDocuments(err error) error {
	if cluster.CodeOf(err) != cluster.CodeNotFound {
		return err
	}
	return cluster.Errorf(cluster.CodeNotFound, "%v", err).
		WithHint("if the directory was copied before the node had written its newest roster, " +
			"copy it again. If the error stays, copy the directory of another node")
}

// followTimeout is how long a restore or recovery waits for the reachable nodes to accept the new map.
const followTimeout = 30 * time.Second

// finishDryRestore completes "restore --dry-run" by printing the plan. It returns an error unless the
// backup, the recovery key and the nodes are consistent with each other.
func finishDryRestore(a *core.App, h backup.Header, plan rpc.RecoverReply) error {
	r := plan.Restore
	printf := a.PrintData
	if a.AsJSON {
		if err := a.PrintJSON(plan); err != nil {
			return err
		}
		printf = a.PrintResult
	}

	if r.Interrupted {
		return cluster.Errorf(cluster.CodeConflict, "an interrupted restore is committed on this machine").
			WithHint("run the command without --dry-run to complete it")
	}

	printRestore(a, printf, h, plan)
	for _, refusal := range r.Refusals {
		if !refusal.Reason.IsExpectedInRehearsal() {
			return refusal.Error
		}
		printf("Without --dry-run, the command would refuse, because %s.", refusal.Error.Message)
	}

	switch {
	case len(r.NotFollowing) > 0:
		return &console.ExitError{Code: console.ExitPending, Text: "Nothing was changed. Not all nodes would follow the restored cluster."}
	case len(r.Confirmed) == 0 || len(r.Newer) > 0:
		printf("Nothing was changed. The backup can be restored, but it is not known whether its people and nodes are current.")
	default:
		printf("Nothing was changed. Backup, recovery key and the nodes that answered fit together.")
	}
	return nil
}

// finishRestore waits until this node is the master and the reachable nodes have accepted the restored
// cluster's map. Then it prints the result.
func finishRestore(ctx context.Context, a *core.App, done rpc.RecoverReply) error {
	clusterwide.WarnOfMachine(ctx, a)
	if err := clusterwide.AwaitReady(ctx, a); err != nil {
		return err
	}

	r := done.Restore
	maps.Copy(r.NotFollowing, awaitFollowers(ctx, a, done))
	warnOfNotFollowing(a, "does not follow", r)

	if len(r.NotFollowing) == 0 && len(r.Confirmed) > 0 {
		return printRecovered(a, "The cluster works again", done)
	}
	err := printRecovered(a, "The cluster is restored", done)
	if err == nil && len(r.NotFollowing) > 0 {
		err = &console.ExitError{Code: console.ExitPending, Text: "Not all nodes that answered follow the restored cluster."}
	}
	return err
}

// awaitFollowers waits up to followTimeout for the nodes to confirm a map of the restored or recovered
// cluster. It returns the nodes whose confirmation is still missing, each with the reason.
//
// Only nodes that answered during the restore or recovery are waited for. A node that is already known
// to be unable to accept the new map is skipped.
func awaitFollowers(ctx context.Context, a *core.App, done rpc.RecoverReply) map[cluster.Name]string {
	ctx, cancel := slack.WithTimeout(ctx, followTimeout)
	defer cancel()
	defer a.ShowWait("the nodes to follow")()

	late := map[cluster.Name]string{}
	for _, n := range done.Nodes {
		if isExpected := n.Name != done.Node && done.Restore.NotFollowing[n.Name] == ""; isExpected && !n.Version.IsZero() {
			late[n.Name] = "the master has not said which map it holds; see gnt-cluster map"
		}
	}

	// Ignore the timeout error. After a timeout, the result lists the nodes that have not confirmed the
	// map.
	_ = task.Retry(ctx, task.Backoff{First: 20 * time.Millisecond, Max: 500 * time.Millisecond}, func() (bool, error) {
		var m wire.Map
		if a.Client.Get(ctx, "/2/map", &m) == nil {
			for _, n := range m.Nodes {
				if n.Epoch == done.Version.Epoch {
					delete(late, n.Name)
				} else if late[n.Name] != "" {
					late[n.Name] = fmt.Sprintf("%s; run noded status on it", cmp.Or(n.Problem, "it has not confirmed the new map"))
				}
			}
		}
		return len(late) == 0, nil
	})
	return late
}
