package seal_test

import (
	"fmt"
	"os"
	"path/filepath"

	"rolekey/cluster"
	"rolekey/seal"
)

// A record opens only for the purpose and at the position for which it was sealed.
func ExampleKeyring() {
	dir, err := os.MkdirTemp("", "seal")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	keys, err := seal.Ensure(filepath.Join(dir, "keyring"), seal.Context{
		Cluster: cluster.UUID{0: 0xc1, 6: 0x40, 8: 0x80}, Node: cluster.NodeID{0: 0xa1, 6: 0x40, 8: 0x80}, Incarnation: 1,
	})
	if err != nil {
		panic(err)
	}

	record := keys.Seal("raft/log", 7, []byte("promote node3"))
	text, err := keys.Open("raft/log", 7, record)
	fmt.Println(string(text), err)
	_, err = keys.Open("raft/log", 8, record)
	fmt.Println("moved:", err != nil)
	// Output:
	// promote node3 <nil>
	// moved: true
}
