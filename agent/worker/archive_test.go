package worker_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// archiving is bubble with a log archive.
func archiving(t *testing.T, test func(*rig)) {
	bubble(t, func(r *rig) {
		r.logDir = r.TempDir()
		r.begin()
		test(r)
	})
}

func createdAt(n int64) func(*api.Assignment) {
	return func(a *api.Assignment) { a.CreatedAt = timestamppb.New(time.Unix(0, n)) }
}

// write sets the log of a task, and how long the runtime takes for each line of any log.
func (r *rig) write(id string, perLine time.Duration, lines ...string) {
	r.rt.mu.Lock()
	defer r.rt.mu.Unlock()
	r.rt.things[id].lines, r.rt.perLine = lines, perLine
}

func (r *rig) removeMain() {
	r.w.Assign(&api.Assignments{Removed: []string{main}})
	r.settle(0)
	clear(r.known)
}

// logOf returns the lines and errors of the task main that was created at a time.
func (r *rig) logOf(created int64, follow bool) (got []string) {
	ask := &api.LogRequest{TaskIds: []string{main}, Created: []int64{created}, Tail: -1, Follow: follow}
	if err := r.w.Logs(r.Context(), ask, func(b *api.LogBatch) error {
		for _, l := range b.Lines {
			got = append(got, l.TaskId[len(main):]+string(l.Text))
		}
		if b.Error != "" {
			got = append(got, b.Error)
		}
		return nil
	}); err != nil {
		r.Error(err)
	}
	return got
}

func TestLogsOutliveATaskAndItsSidecars(t *testing.T) {
	archiving(t, func(r *rig) {
		r.assign(true, as(main, createdAt(1), with("logs after alone")))
		r.write(main, 0, "main")
		for _, run := range []string{"", "#2", "#3"} {
			r.write(main+"/logs"+run, 0, " run"+run)
			r.rt.exit(main+"/logs"+run, 1)
			r.settle(time.Minute)
		}
		want := []string{"main", "/logs run", "/logs run#2", "/logs run#3"}
		require.ElementsMatch(r, want, r.logOf(1, false))
		r.removeMain()
		require.Empty(r, r.rt.things)
		require.Empty(r, r.w.Archive.AllExpected())
		r.begin()
		require.ElementsMatch(r, want, r.logOf(1, false))
	})
}

// The agent ends in the middle of a log. For the next one, the engine has deleted the task, or has reused its id.
func TestArchivingSurvivesARestart(t *testing.T) {
	for _, next := range [][]*api.Assignment{nil, {as(main, createdAt(2))}} {
		archiving(t, func(r *rig) {
			r.assign(true, as(main, createdAt(1)))
			r.write(main, 100*time.Millisecond, "a", "b")
			r.assign(false, as(main, createdAt(1), func(a *api.Assignment) { a.Desired, a.Drained = stop, true }))
			r.want(main, stopped, false, "") // a rollout continues
			r.removeMain()
			r.settle(150 * time.Millisecond)
			r.begin()
			r.assign(true, next...)
			if next == nil {
				require.Equal(r, []string{"a", "b"}, r.logOf(1, false))
			}
			r.settle(time.Second)
			require.Equal(r, []string{"a", "b"}, r.logOf(1, false))
			require.Len(r, r.rt.things, len(next))
			require.Equal(r, 1+len(next), r.rt.done("start", main))
		})
	}
}

func TestATaskWithTheSameIDCutsTheLogShort(t *testing.T) {
	archiving(t, func(r *rig) {
		r.assign(true, as(main, createdAt(1)))
		r.write(main, 100*time.Microsecond, append(slices.Repeat([]string{"x"}, 50_000), "last")...)
		r.removeMain()
		r.assign(false, as(main, createdAt(2)))
		followed := make(chan []string, 1)
		go func() { followed <- r.logOf(2, true) }()
		r.settle(time.Second)
		require.Equal(r, 2, r.rt.done("start", main))
		r.write(main, 0, "new")
		r.rt.exit(main, 0)
		require.Equal(r, []string{"new"}, <-followed)
		require.Equal(r, []string{"last", "logs of task " + main + ": only the last 5000 lines were archived"},
			r.logOf(1, false)[4999:])
	})
}

func TestALogThatHangsKeepsNoTask(t *testing.T) {
	archiving(t, func(r *rig) {
		r.assign(true, as(main, createdAt(1), with("logs after alone")))
		r.write(main, time.Hour, "a")
		r.write(main+"/logs", time.Hour, "a")
		r.removeMain()
		r.assign(false, as(main, createdAt(2)))
		r.settle(2 * time.Second)
		r.want(main, up, true, "")
		r.write(main, time.Hour, "b")
		r.removeMain()
		r.settle(4 * time.Minute)
		require.True(r, r.w.IsEmpty())
	})
}

func TestLogsThatHangTimeOutTogether(t *testing.T) {
	archiving(t, func(r *rig) {
		for n := range 10 {
			id := fmt.Sprintf("s/web.%d#1", n+1)
			r.assign(n == 0, as(id, createdAt(1)))
			r.write(id, time.Hour, "a")
		}
		r.assign(true)
		r.settle(7 * time.Minute)
		require.True(r, r.w.IsEmpty())
	})
}

func TestALogThatIsDeletedBeforeItsTurnIsReported(t *testing.T) {
	archiving(t, func(r *rig) {
		for _, created := range []int64{1, 2} {
			r.assign(true, as(main, createdAt(created)))
			r.write(main, 0, slices.Repeat([]string{"x"}, 1000)...)
			r.removeMain()
			r.settle(time.Hour)
		}
		go r.w.Archive.Run(r.Context())
		problems := ""
		ask := &api.LogRequest{TaskIds: []string{main, main}, Created: []int64{1, 2}, Tail: -1}
		require.NoError(r, r.w.Logs(r.Context(), ask, func(b *api.LogBatch) error {
			r.w.Archive.Resize(0)
			r.settle(0)
			problems += b.Error
			return nil
		}))
		require.Equal(r, "logs of task "+main+": the log has just been deleted from the archive", problems)
	})
}

func TestAnEndedTaskCanDoWithoutItsContainers(t *testing.T) {
	archiving(t, func(r *rig) {
		r.w.Archive.Resize(0)
		assigned := as(main, createdAt(1), with("logs after alone"))
		r.assign(true, assigned)
		r.write(main, 0, "main")
		r.write(main+"/logs", 0, " first")
		r.rt.exit(main+"/logs", 1)
		r.settle(time.Minute)
		require.False(r, r.w.HasEnded(main) || r.w.HasEnded(main+"/logs"))
		r.rt.exit(main, 3)
		r.settle(time.Minute)
		for _, id := range []string{main, main + "/logs", main + "/logs#2"} {
			require.True(r, r.w.HasEnded(id))
			require.NoError(r, r.w.HoldLog(r.Context(), id))
			require.NoError(r, r.rt.Remove(r.Context(), id))
		}
		assigned.Status = r.known[main]
		require.EqualValues(r, 3, assigned.Status.ExitCode)
		r.begin()
		r.assign(true, assigned)
		require.Empty(r, r.w.All(), "the engine's status stays")
		require.Empty(r, r.rt.things)
		require.ElementsMatch(r, []string{"main", "/logs first"}, r.logOf(1, false))
		r.removeMain()
		require.Empty(r, r.w.Archive.AllExpected())
	})
}
