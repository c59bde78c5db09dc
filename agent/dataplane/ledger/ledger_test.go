package ledger

import (
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

func atSecond(n int) time.Time { return time.Unix(1_800_000_000+int64(n), 0) }

func replica(n int) Task { return Task{Service: "s/web", Version: "v", ID: strconv.Itoa(n)} }

// requireSeconds checks what is reported at second 1,000 about the only task.
func requireSeconds(t *testing.T, l *Ledger, want ...*api.TrafficSecond) {
	t.Helper()
	require.EqualExportedValues(t, want, l.Report("s/web", "v", time.Minute, atSecond(1000))[0].Seconds)
}

func TestARequestStaysInTheSecondInWhichItBegan(t *testing.T) {
	var l Ledger
	e := l.Begin(replica(1), atSecond(980))
	requireSeconds(t, &l, &api.TrafficSecond{AgeMs: 20_000, Open: 1})
	for outcome, want := range map[Outcome]*api.TrafficSecond{
		Served: {Served: 1}, Failed: {Failed: 1}, Refused: {Refused: 1}, Abandoned: {Abandoned: 1}, Withdrawn: {},
	} {
		e.Set(outcome, "", atSecond(989))
		want.AgeMs = 20_000
		requireSeconds(t, &l, want)
	}
	e.Set(Served, "", atSecond(990))
	requireSeconds(t, &l, &api.TrafficSecond{AgeMs: 20_000, Slow: 1})
}

func TestALongUploadNeitherHangsNorPushesOutThePast(t *testing.T) {
	var l Ledger
	l.Begin(replica(1), atSecond(0))
	past := &api.TrafficSecond{AgeMs: 1_000_000, Open: 1}
	e := l.Begin(replica(1), atSecond(0))
	for n := range 1000 {
		e.Resume(atSecond(n))
		e.Pause()
	}
	requireSeconds(t, &l, past, &api.TrafficSecond{AgeMs: 1000})
	require.Zero(t, e.Waited(atSecond(1000)))
	e.Set(Served, "", atSecond(1000))
	e.Pause() // the upload continues after an early response
	e.Resume(atSecond(1000))
	requireSeconds(t, &l, past, &api.TrafficSecond{Served: 1})
}

func TestTheBaselineReachesBackAsFarAsItNeedsTo(t *testing.T) {
	var l Ledger
	l.Begin(replica(1), atSecond(0))
	l.Begin(Task{Service: "s/web", Version: "other", ID: "3"}, atSecond(0))
	for range baselineRequests - 1 {
		l.Begin(replica(2), atSecond(1))
	}
	require.Len(t, l.Report("s/web", "v", time.Minute, atSecond(86400)), 2)
	l.Begin(replica(2), atSecond(2))
	require.Len(t, l.Report("s/web", "v", time.Minute, atSecond(86400)), 1)
}

func fullLedger() *Ledger {
	l := &Ledger{}
	for task := range maxTasks {
		for n := range maxSeconds + 1 {
			l.Begin(replica(task), atSecond(task+n))
		}
	}
	return l
}

func TestAFullLedgerDropsTheOldestAndFitsIntoAMessage(t *testing.T) {
	l := fullLedger()
	l.Begin(replica(maxTasks), atSecond(2000))
	require.NotContains(t, l.records, replica(0))
	for _, r := range l.records {
		for i := range r.seconds {
			for outcome := range r.seconds[i].counts {
				r.seconds[i].counts[outcome] = 10_000
			}
		}
	}
	all := l.Report("s/web", "v", time.Hour, atSecond(2000))
	require.Len(t, all, maxTasks)
	require.Len(t, all[0].Seconds, maxSeconds)
	require.Less(t, proto.Size(&api.TrafficCount{Tasks: all}), 8<<20, "half of what an engine accepts")
}

func BenchmarkFullLedger(b *testing.B) {
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	before := heap()
	l := fullLedger()
	size := heap() - before
	for b.Loop() {
		e := l.Begin(replica(1), atSecond(2000))
		e.Set(Served, "", atSecond(2000))
	}
	b.ReportMetric(size/maxTasks, "B/task")
}
