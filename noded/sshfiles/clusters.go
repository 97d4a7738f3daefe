package sshfiles

import (
	"regexp"
	"slices"
	"sync"

	"rolekey/cluster"
)

var blockBegin = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)^[ \t]*# BEGIN ROLEKEY (\S+)`) })

// ListClusters returns the IDs of the clusters that have a "BEGIN ROLEKEY" block in text, the content of
// an authorized keys file.
func ListClusters(text []byte) (list []cluster.UUID) {
	for _, match := range blockBegin().FindAllSubmatch(text, -1) {
		if id, err := cluster.ParseUUID(string(match[1])); err == nil && !slices.Contains(list, id) {
			list = append(list, id)
		}
	}
	return list
}
