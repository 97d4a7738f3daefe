package sshfiles

import (
	"context"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Limits on the comment length, option name length and number of options that are reported for one
// authorized_keys line. The options that sshd supports are fewer and shorter than that.
const (
	longComment = 200
	longOption  = 24
	manyOptions = 32
)

// keySource is a file from which sshd takes keys.
type keySource struct {
	file        sshkeys.File
	owner       sshkeys.Owner // recognizes the cluster's lines; zero if noded does not manage the file
	first       bool          // sshd reads this file before the file with the cluster's lines
	listsCAKeys bool          // the file lists CA keys (TrustedUserCAKeys)
	fixed       string        // why noded must not comment out lines in this file; empty if it may
}

// RootKeys lists the keys that Rolekey did not write, from all files that sshd reads, or may still
// read, for the managed account.
func (f *Files) RootKeys(ctx context.Context) rpc.RootKeysReply { return f.SeekRootKeys(ctx, nil) }

// SeekRootKeys is like RootKeys. If there are too many lines, it lists those with the sought keys first.
func (f *Files) SeekRootKeys(ctx context.Context, sought *rpc.SoughtKeys) rpc.RootKeysReply {
	set, err := f.cfg.SSHD.Current(ctx)
	if err != nil {
		return rpc.RootKeysReply{Problems: []string{err.Error()}}
	}

	found, err := f.cfg.SSHD.ListKeySources(ctx, set)
	return f.readRootKeys(set, found, err, f.newSelection(sought))
}

// ListKnownRootKeys is like RootKeys, and much cheaper. It misses an sshd that was started after the last call of
// RootKeys.
func (f *Files) ListKnownRootKeys(ctx context.Context) rpc.RootKeysReply {
	set, err := f.cfg.SSHD.Current(ctx)
	if err != nil {
		return rpc.RootKeysReply{Problems: []string{err.Error()}}
	}

	found, err := f.cfg.SSHD.ListKnownKeySources(ctx, set)
	return f.readRootKeys(set, found, err, f.newSelection(nil))
}

// HashRootKeys returns a digest that changes with the result of RootKeys, and when sshd is reconfigured or
// reloaded. It is much cheaper than RootKeys, but misses an sshd that was started after the last call
// of RootKeys.
func (f *Files) HashRootKeys(ctx context.Context) cluster.Digest {
	set, err := f.cfg.SSHD.Current(ctx)
	if err != nil {
		return cluster.DigestOf([]byte(err.Error()))
	}

	found, err := f.cfg.SSHD.ListKnownKeySources(ctx, set)
	lines := f.newSelection(nil)
	reply := f.readRootKeys(set, found, err, lines)
	return cluster.DigestOf(fmt.Appendln(nil, set.ReadGeneration(), reply, lines.digest.Sum(nil)))
}

// readRootKeys reads the key files in found. err is the error, if any, from listing these sources. lines
// chooses the lines for the reply.
func (f *Files) readRootKeys(set *sshd.Settings, found sshd.KeySources, err error, lines *selection) rpc.RootKeysReply {
	out := rpc.RootKeysReply{Sources: describeUnlisted(set, found), Problems: appendProblem(nil, err)}
	out.NoLogin = found.NoLogin

	unlisted := slices.Concat(found.Commands, found.UserCAFiles, found.Unknown)
	for _, s := range f.describeSources(set, found) {
		text, err := readKeys(s.file.Path)
		out.Problems = appendProblem(out.Problems, err)
		for l := range f.listUnmanaged(s, text) {
			lines.addLine(l)
			if isCALine := !s.listsCAKeys && !l.Refuses && slices.Contains(l.Options, "cert-authority"); isCALine {
				unlisted = appendMissing(unlisted, "cert-authority "+l.Key.Fingerprint())
				out.Sources = appendMissing(out.Sources, "sshd also accepts the certificates that a key in "+l.File+" has signed (cert-authority)")
			}
		}
	}

	if len(unlisted) > 0 {
		out.OtherKeys = true
		out.SourcesDigest = cluster.DigestOf(fmt.Appendf(nil, "%q", slices.Sorted(slices.Values(unlisted))))
	}

	out.Shared, err = selectShared(f.listFiles(set), f.cfg.Cluster, f.cfg.Node)
	out.Problems = appendProblem(out.Problems, err)
	lines.fillReply(&out)
	return out
}

func appendProblem(list []string, err error) []string {
	if err == nil {
		return list
	}
	return append(list, err.Error())
}

// describeUnlisted returns a message for each way in which sshd may accept keys that are in no known
// key file.
func describeUnlisted(set *sshd.Settings, found sshd.KeySources) (list []string) {
	if !set.Told() {
		list = append(list, "sshd does not tell its configuration, and may accept keys from other files than noded.toml names")
	}
	for _, command := range found.Commands {
		program, _, _ := strings.Cut(command, " ") // omit the command's arguments, which may contain a password
		list = append(list, "sshd also accepts the keys that "+safetext.Shorten(program, longComment)+" prints (AuthorizedKeysCommand)")
	}
	for _, path := range found.UserCAFiles {
		list = append(list, "sshd also accepts the certificates that the keys in "+path+" have signed (TrustedUserCAKeys)")
	}
	for _, endpoint := range found.Unknown {
		list = append(list, "another sshd listens at "+endpoint+", and its configuration cannot be read")
	}
	return list
}

func (f *Files) describeSources(set *sshd.Settings, found sshd.KeySources) (list []keySource) {
	kept := f.listFiles(set)
	for _, path := range appendMissing(found.Files, kept...) {
		s := keySource{file: f.asWriter(set.File(path)), first: isReadFirst(set, path)}
		if slices.ContainsFunc(kept, func(k string) bool { return isSameFile(k, path) }) {
			s.owner = f.owner()
		}
		s.fixed = f.explainFixed(s.file)
		list = append(list, s)
	}

	for _, path := range found.UserCAFiles {
		list = append(list, keySource{file: set.File(path), listsCAKeys: true, fixed: "the file lists the site's certificate authorities (TrustedUserCAKeys)"})
	}
	return list
}

func isSameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return a == b || (errA == nil && errB == nil && os.SameFile(x, y))
}

// isReadFirst reports whether sshd reads a file before the one with the lines of the cluster.
func isReadFirst(set *sshd.Settings, path string) bool {
	order := set.ReadOrder()
	own := slices.IndexFunc(order, func(p string) bool { return sshd.HasPath(set.Targets, p) })
	return slices.Contains(order[:max(own, 0)], path)
}

// listUnmanaged iterates over the given content of the key file s. It yields the unexpired lines that
// Rolekey did not write.
func (f *Files) listUnmanaged(s keySource, text []byte) iter.Seq[rpc.RootKey] {
	return func(yield func(rpc.RootKey) bool) {
		now := f.cfg.Now()
		for _, k := range f.listForeignKeys(s.file.Path, s.owner, text) {
			if !k.HasExpired(now) && !yield(s.describeKey(k)) {
				return
			}
		}
	}
}

func (s keySource) describeKey(k sshkeys.ForeignKey) rpc.RootKey {
	out := rpc.RootKey{
		Key:     k.Key,
		File:    s.file.Path,
		Line:    k.Line,
		Comment: safetext.CutToValidUTF8(k.Comment, longComment),
		Options: clipOptions(k.Options),
		Refuses: k.Refuses,
		First:   k.AboveBlock || s.first,
		Skipped: s.fixed,
	}

	if k.Expires.UTC().Year() < farFuture.Year() {
		// An expiry time in the far future is left out, because JSON cannot encode years beyond 9999.
		out.Expires = k.Expires.UTC()
	}
	if len(k.From) <= rpc.MaxFromAddresses {
		out.From = k.From
	}

	if s.listsCAKeys {
		out.Options = append(out.Options, "cert-authority")
	}
	if out.ForcesCommand() {
		out.Skipped = "the line has command=, so a service may depend on it"
	}

	return out
}

// clipOptions returns the option names without duplicates, limited to manyOptions names of longOption
// bytes each. A line that sshd accepts stays within these limits.
func clipOptions(names []string) (list []string) {
	for _, name := range names {
		name = safetext.CutToValidUTF8(name, longOption)
		if len(list) < manyOptions && !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}
