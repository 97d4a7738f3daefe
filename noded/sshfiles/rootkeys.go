package sshfiles

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// longComment is how much of a key's comment is reported.
const longComment = 200

// RootKeys lists the keys in all files that sshd reads for the account, except those in the
// lines of the cluster.
func (f *Files) RootKeys(ctx context.Context) rpc.RootKeysReply {
	set, err := f.cfg.SSHD.Current(ctx)
	if err != nil {
		return rpc.RootKeysReply{Problems: []string{err.Error()}}
	}
	var out rpc.RootKeysReply
	all := 0
	for _, path := range set.Reads() {
		text, err := readKeys(path)
		if err != nil {
			out.Problems = append(out.Problems, err.Error())
			continue
		}
		for _, k := range sshkeys.ForeignKeys(text, f.cfg.Cluster) {
			if all++; all <= rpc.MaxRootKeys {
				out.Keys = append(out.Keys, rpc.RootKey{
					Key: k.Key, File: path, Line: k.Line, Comment: clip(k.Comment), Options: k.Options,
					Refuses: k.Refuses, First: k.AboveBlock || isReadFirst(set, path),
				})
			}
		}
	}
	if all > len(out.Keys) {
		out.Problems = append(out.Problems, fmt.Sprintf("there are %d keys, of which the first %d are listed", all, len(out.Keys)))
	}
	return out
}

// isReadFirst reports whether sshd reads a file before the one with the lines of the cluster.
func isReadFirst(set *sshd.Settings, path string) bool {
	order := set.ReadOrder()
	own := slices.IndexFunc(order, func(p string) bool { return sshd.HasPath(set.Targets, p) })
	return slices.Contains(order[:max(own, 0)], path)
}

func clip(comment string) string {
	return strings.ToValidUTF8(comment[:min(len(comment), longComment)], "")
}
