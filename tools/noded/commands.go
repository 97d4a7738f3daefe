package noded

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
	"rolekey/internal/paths"
	"rolekey/internal/pending"
	"rolekey/internal/safetext"
	"rolekey/rpc"
	"rolekey/tools/internal/leavetext"
	"rolekey/tools/internal/output"
)

// maxToken limits the size of an input with an admission string.
const maxToken = 64 << 10

// daemon returns a client of the noded on this machine.
func daemon(root string) (*rpc.LocalClient, error) {
	at, err := layout(root)
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context) (net.Conn, error) { return paths.DialUnix(ctx, at.NodedSock()) }
	return rpc.NewLocalClient(dial, 0, uint32(os.Geteuid())), nil
}

// call makes one call to the daemon.
func call(ctx context.Context, root, verb, path string, req, resp any) error {
	c, err := daemon(root)
	if err != nil {
		return err
	}
	defer c.Close()
	err = c.Do(ctx, verb, path, req, resp)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, net.ErrClosed) || isRefused(err) {
		return cluster.Errorf(cluster.CodeUnavailable, "noded does not run on this machine").
			WithHint("start it with systemctl start rolekey-noded, then run the command again")
	}
	return err
}

func joinCommand(root *string, std streams) *cobra.Command {
	var tokenFile, node string
	var addresses []string
	cmd := &cobra.Command{
		Use:   "join {-|--token-file FILE}",
		Short: "Make this machine a node of a cluster",
		Long: `join makes this machine a node, with the admission string that gnt-node add printed
on the master. It reads the string from standard input or from a file, never from
the command line, because every local user can see that. If join was interrupted,
run it again with the same string. join waits up to 15 s for what the node's services
get by grants, and lists what is missing.

join exits with 3 if the master has not reached the node within 15 s. The node stays
admitted, and the same command checks again. Behind 1:1 NAT, give the public --address.

join refuses, and the string stays valid, if the machine cannot work as a node, as when
a port is taken. It warns of all else that noded check finds.

If the string is for a node of another name than this machine's, join asks, or fails
without a terminal. --node-name confirms the other name.`,
		Example: `  noded join --token-file /root/token
  noded join -    # then paste the string that gnt-node add printed`,
		Args: arguments(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if tokenFile == "" && len(args) == 1 && atTerminal(std.in) {
				fmt.Fprintln(std.err, "Paste the admission string, then press Enter and Ctrl-D.")
			}
			token, err := readToken(std.in, tokenFile, args)
			if err != nil {
				return err
			}
			if *root == "" { // otherwise there may be several nodes on this machine
				if err := rightNode(token, node, std); err != nil {
					return fmt.Errorf("join: %w: %w", errDeclined, err)
				}
			}
			req := rpc.JoinRequest{Token: token}
			if req.Addresses, err = parseAddresses(addresses); err != nil {
				return err
			}
			if f, ok := safetext.Raw(std.err).(*os.File); ok && term.IsTerminal(int(f.Fd())) {
				fmt.Fprintln(std.err, "Joining the cluster; that takes a few seconds.")
			}
			before, _ := fetchCheck(cmd.Context(), *root, rpc.CheckRequest{}) // the calls that follow report an error
			var reply rpc.JoinReply
			if err := call(cmd.Context(), *root, http.MethodPost, rpc.LocalJoin+"?await=1", req, &reply); err != nil {
				return fmt.Errorf("join: %w", err)
			}
			fmt.Fprintf(std.out, "%s is now a node of cluster %s (map version %s)\n", reply.Name, reply.Cluster, reply.Version)
			printLacks(std.err, reply.Lacks)
			warnAfterJoin(cmd.Context(), *root, before, std.err)
			return explainUnreached(reply)
		},
	}
	cmd.Flags().StringVar(&tokenFile, "token-file", "", "file with the admission string")
	cmd.Flags().StringVar(&node, "node-name", "", "name of the node, if this machine has another name")
	cmd.Flags().StringArrayVar(&addresses, "address", nil, "this node's address (repeatable; default: from noded.toml, or the machine's only address)")
	return cmd
}

// printLacks tells what the services of a new node should have and have not.
func printLacks(w io.Writer, lacks string) {
	if lacks == "" {
		return
	}
	fmt.Fprintln(w, "Some services of this node do not have all their grants yet. noded goes on trying:")
	for l := range strings.SplitSeq(lacks, "\n") {
		fmt.Fprintf(w, "  %s\n", safetext.Line(l))
	}
}

// readToken reads the admission string. Its errors do not contain the input, because a
// string in the wrong place must not reach the terminal or a log.
func readToken(in io.Reader, file string, args []string) (string, error) {
	switch {
	case len(args) == 1 && args[0] != "-":
		return "", errors.New("other users can see an admission string on the command line: make a new one, and use noded join - or --token-file")
	case len(args) == 1 && file != "", len(args) == 0 && file == "":
		return "", errors.New("give either - for standard input, or --token-file FILE")
	case file == "":
		file = "-"
	}
	text, err := usertext.Read(file, in, maxToken)
	if err != nil {
		return "", fmt.Errorf("read admission string: %w", err)
	}
	defer clear(text)
	return usertext.Word(text), nil
}

func parseAddresses(texts []string) ([]netip.Addr, error) {
	var list []netip.Addr
	for _, t := range texts {
		a, err := cluster.ParseAddr(t)
		if err != nil {
			return nil, err
		}
		list = append(list, a)
	}
	return list, nil
}

func leaveCommand(root *string, std streams) *cobra.Command {
	var yes, certain, deleteKeys bool
	cmd := &cobra.Command{
		Use:   "leave --yes",
		Short: "Take this machine out of its cluster",
		Long: `leave destroys all keys and certificates of the cluster on this machine, and removes
the cluster's lines from root's SSH files. You cannot undo this; you can only join
again. The cluster is neither asked nor told, so run gnt-node remove on the master
first, unless this machine is a copy of a node that stays in the cluster. leave also
gives up an interrupted init or join.

A master candidate has a copy of the cluster's state. If the newest map that this
node can get lists it as a candidate, leave says what would be lost and does nothing.
--yes-do-it destroys it all the same. It is also needed on a node of an adopted Ganeti,
whose ssh stops working there.

` + leavetext.Help,
		Example: `  noded leave --yes    # after gnt-node remove on the master`,
		Args:    arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := fmt.Errorf("leave destroys this node's keys: %w; give --yes", errDeclined)
			if yes || certain {
				err = leaveCluster(cmd.Context(), *root, rpc.LeaveRequest{Certain: certain, DeleteAdminKeys: deleteKeys}, std)
			}
			var preview rpc.LeaveReply
			if errors.Is(err, errDeclined) && call(cmd.Context(), *root, http.MethodGet, rpc.LocalLeave, nil, &preview) == nil {
				fmt.Fprint(std.err, output.AdaptProse(std.err, leavetext.Forecast(preview, deleteKeys)))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm")
	cmd.Flags().BoolVar(&certain, "yes-do-it", false, "confirm, also if this node is a master candidate and its copy of the cluster's state is lost")
	cmd.Flags().BoolVar(&deleteKeys, leavetext.Option, false, leavetext.OptionHelp)
	return cmd
}

// leaveCluster makes noded leave. A guard's refusal is errDeclined.
func leaveCluster(ctx context.Context, root string, req rpc.LeaveRequest, std streams) error {
	if !req.Certain {
		if err := checkGanetiLeave(ctx, root); err != nil {
			return fmt.Errorf("%w: %w", errDeclined, err)
		}
	}
	var left rpc.LeaveReply
	err := call(ctx, root, http.MethodPost, rpc.LocalLeave, req, &left)
	if cluster.CodeOf(err) == cluster.CodeConflict {
		return fmt.Errorf("%w: %w", errDeclined, err)
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(std.out, "This machine has left its cluster.")
	fmt.Fprint(std.err, output.AdaptProse(std.err, leavetext.Warning(left)))
	return uninstallGaneti(ctx, root)
}

func statusCommand(root *string, std streams) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show whether this machine is a member, and whether its map is fresh",
		Long: `status shows whether this machine is a member, and whether its map is fresh. It warns
if the machine has probably moved, or is a copy of the node.

Scripts use --json, which exits with 0 in every state. Its member state is none,
initializing, joining, member or removed. cluster and cluster_name say which cluster it
is; role and master are those of the node's newest map. pending lists the work
that this machine's daemons have yet to do.`,
		Args: arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s rpc.StatusReply
			path := rpc.LocalStatus + "?compare=1"
			if asJSON {
				path += "&" + pending.Query + "=1"
			}
			if err := call(cmd.Context(), *root, http.MethodGet, path, nil, &s); err != nil {
				return err
			}
			if asJSON {
				return printJSON(std.out, s)
			}
			printStatus(std.out, s)
			if s.State == "none" {
				return cluster.Errorf(cluster.CodeNoMap, "this node is in no cluster").
					WithHint("create one with gnt-cluster init NAME, or join one with noded join -; if it was a node before it was installed again, run on the master: gnt-node add --readd NAME")
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printStatus(w io.Writer, s rpc.StatusReply) {
	fmt.Fprintf(w, "state:    %s\n", s.State)
	if s.State == "member" || s.State == "removed" {
		freshness := "stale"
		if s.Fresh {
			freshness = "fresh"
		}
		fmt.Fprintf(w, "node:     %s (%s)\ncluster:  %s\nrole:     %s\nmaster:   %s\nmap:      %s, %s\n",
			s.Name, s.Node, s.Cluster, s.Role, s.Master, s.Version, freshness)
	}
	printDenials(w, "denied:   ", s.Denied)
	if s.Problem != "" || len(s.Findings) > 0 {
		printProblems(w, s.Findings, s.Problem)
	}
}

// isRefused reports whether no process listens on the socket.
func isRefused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

var errUnreached = errors.New("the node is admitted")

// explainUnreached returns nil if the master has reached the node that has joined.
func explainUnreached(r rpc.JoinReply) error {
	if !r.Unreached.IsValid() {
		return nil
	}
	return fmt.Errorf("join: %w, but %w", errUnreached, cluster.Errorf(cluster.CodeUnavailable, "the master has not reached it at %s", r.Unreached).
		WithHint("open TCP port %d for the master candidates. Behind 1:1 NAT, run on the master: gnt-node modify --address PUBLIC %s. "+
			"Then repeat this command. A node that they cannot reach is not supported", r.Unreached.Port(), r.Name))
}
