package store

import (
	"testing"

	"github.com/hashicorp/raft"
)

// A follower keeps its old entries when a leader installs a snapshot. If only an election follows, no command lies
// after the gap, and the log must still open.
func TestLastCommandBeforeTheGapOfASnapshot(t *testing.T) {
	logs := raft.NewInmemStore()
	entries := []*raft.Log{{Index: 3, Type: raft.LogCommand}, {Index: 10, Type: raft.LogNoop}}
	if err := logs.StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
	if last, err := lastCommand(logs); last != 3 || err != nil {
		t.Fatalf("got %d and %v, want 3 and no error", last, err)
	}
}
