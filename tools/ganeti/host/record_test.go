package host

import (
	"os"
	"testing"
)

// TestReleasedRecordIsWhole: a record of format 1 loses no member. The code of release 0.4.0 wrote
// the file, so it must never be written again.
func TestReleasedRecordIsWhole(t *testing.T) {
	t.Parallel()
	const path = "/var/lib/rolekey/ganeti/record.json"
	released, err := os.ReadFile("testdata/0.4.0/record.json")
	must(t, err)
	upgraded, other := newMachine(t), newMachine(t)
	upgraded.write(path, string(released))
	record, err := upgraded.readRecord()
	must(t, err)
	must(t, other.StoreRecord(t.Context(), record))
	other.expectFile(path, string(released))
}
