package problem

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
)

func TestDoctorNoticesAStalledCommitIndex(t *testing.T) {
	p := healthy()
	p.Info.CommitStall = durationpb.New(time.Second)
	if all := p.Examine(); len(all) != 0 {
		t.Errorf("a change in progress: %v", all)
	}
	p.Info.CommitStall = durationpb.New(42100 * time.Millisecond)
	const want = "changes are waiting, and the leader has committed nothing for 42s"
	if all := p.Examine(); len(all) != 1 || !strings.HasPrefix(all[0].Problem, want) {
		t.Errorf("a stall: %v", all)
	}
}
