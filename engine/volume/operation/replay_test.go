package operation_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

func second(n int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: n} }

// newReplay returns a cluster in which shop/log is the history of shop/data, and a replay of it.
func newReplay(t *testing.T) (*cluster, operation.Content) {
	c := newCluster(t, service("db", "data"), service("archive", "log")).withBackups()
	c.stack.Volumes[1].History = &api.HistorySpec{Of: "data", Spans: []string{"spans"}, Replay: []string{"replay"}}
	hour := durationpb.New(time.Hour)
	for i, vol := range c.stack.Volumes {
		vol.Shared = false
		vol.Backup = &api.BackupSpec{
			Target: "offsite", Every: hour, MaxPause: hour, Timeout: hour, Keep: &api.BackupKeep{Daily: 1},
			Service: c.stack.Services[i].Name, Consistency: api.ConsistencyLive,
		}
	}
	c.release()
	c.must(c.Advance(time.Minute))
	replay := &api.Replay{History: "shop/log", Span: "a", Promised: second(10), Until: second(20)}
	return c, operation.Content{Backup: c.backupOf(c.row("log")), Replay: replay}
}

func (c *cluster) askReplay(content operation.Content) (*operation.Started, error) {
	r := operation.RestoreRequest{ID: "op", By: "ann", Volume: "shop/data", Row: c.row("data"), Content: content}
	return operation.Restore(c.view(), r, c.Now)
}

func TestAReplayRecordsWhatItHasReached(t *testing.T) {
	c, content := newReplay(t)
	content.Replay.Span = ""
	c.start(c.askReplay(content))
	require.Equal(t, "shop/archive", c.view().ScratchServices("n1")[0].Id)
	c.finishRuns(&api.BackupWork{Mark: "new", Replayed: &api.HistorySpan{Id: "b", To: second(15)}})
	c.until("")
	c.expectOutcome(api.OutcomeSucceeded, "")
	origin := c.row("data").Origin
	require.Equal(t, "b", origin.Replay.Span)
	for _, at := range []*timestamppb.Timestamp{origin.TakenAt, origin.Replay.Reached, c.op().TakenAt} {
		require.EqualValues(t, 15, at.GetSeconds())
	}
}

func TestOnlyThePlannedReplayIsCommitted(t *testing.T) {
	for reason, replayed := range map[string]*api.HistorySpan{
		"hasn't replayed":     nil,
		"only reaches":        {Id: "a", To: second(9)},
		"instead of stopping": {Id: "a", To: second(21)},
		`span "b"`:            {Id: "b", To: second(15)},
	} {
		c, content := newReplay(t)
		c.start(c.askReplay(content))
		c.finishRuns(&api.BackupWork{Mark: "new", Replayed: replayed})
		c.lead()
		c.expectOutcome(api.OutcomeFailed, reason)
		c.expectOutcome(api.OutcomeFailed, "`orch volume restore shop/data --backup ID`")
		c.expectServing("n1", 0)
	}
}

func TestAFailedReplayOfAStoppedStackSaysToStartIt(t *testing.T) {
	c, content := newReplay(t)
	c.must(c.SetStack("shop", api.StackStop))
	c.start(c.askReplay(content))
	c.finishRuns(&api.BackupWork{Mark: "new", Replayed: &api.HistorySpan{Id: "a", To: second(9)}})
	c.lead()
	c.expectOutcome(api.OutcomeFailed, "run `orch stack start shop` first")
}

func TestOlderAgentsGetNoReplay(t *testing.T) {
	c, content := newReplay(t)
	for _, id := range []string{"n1", "n2"} {
		facts := proto.CloneOf(c.view().Node(id).Facts)
		facts.CommandSet = state.ReplaysHistories - 1
		c.setNode(&api.SetNode{Id: id, Facts: facts})
	}
	_, err := c.askReplay(content)
	expectError(t, err, `node "n1" runs an older orch`)
	expectError(t, err, "--backup")

	c.must(c.NodeDown("n1"))
	request := operation.RecoverRequest{
		ID: "op", Row: c.row("data"), ContentOf: func(*api.Volume) operation.Content { return content },
	}
	c.setNode(&api.SetNode{Id: "n3", Availability: api.NodePause})
	_, err = operation.Recover(c.view(), request, c.Now)
	require.Regexp(t, `"n2" runs an older orch.*"n3" is paused.*--backup`, err)

	c.setNode(&api.SetNode{Id: "n3", Availability: api.NodeActive})
	c.start(operation.Recover(c.view(), request, c.Now))
	require.Equal(t, "n3", c.op().Target)
}
