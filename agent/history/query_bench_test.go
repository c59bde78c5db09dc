package history

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/span"
)

// BenchmarkQuery reads 30 days of busy services with as many steps as a node returns. It reports the most memory that
// was in use meanwhile, beside the size of the files.
func BenchmarkQuery(b *testing.B) {
	for _, services := range []int{100, 1000} {
		b.Run(fmt.Sprint(services), func(b *testing.B) {
			r := newRig(b)
			r.run(api.HistoryKept, busy(1))
			r.Close()
			size := sizeOf(b, r.dir) * int64(services)
			linkService(b, r.dir, services)
			stepsPerDay := min(8, api.MaxHistoryPoints/services/30)
			q := query(span.Day/time.Duration(stepsPerDay), uint32(30*stepsPerDay))
			var h *api.NodeHistory
			peak := peakHeap(func() {
				for b.Loop() {
					h = nil
					h = r.answer(q)
				}
			})
			require.Len(b, h.Versions, services)
			b.ReportMetric(float64(size)/1e6, "MB-files")
			b.ReportMetric(float64(proto.Size(h))/1e6, "MB-answer")
			b.ReportMetric(float64(peak)/1e6, "MB-heap")
		})
	}
}

// linkService gives the files of the only service further names.
func linkService(b *testing.B, dir string, services int) {
	name := func(i int) string { return series{fmt.Sprintf("shop/web%d", i), web.StackCreated}.fileName() }
	files, err := filepath.Glob(filepath.Join(dir, "*", name(0)))
	require.NoError(b, err)
	for _, path := range files {
		for i := 1; i < services; i++ {
			require.NoError(b, os.Link(path, filepath.Join(filepath.Dir(path), name(i))))
		}
	}
}

// peakHeap returns the largest heap that it has seen while a function ran, including garbage.
func peakHeap(run func()) (peak uint64) {
	runtime.GC()
	done := make(chan struct{})
	go func() {
		defer close(done)
		run()
	}()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return peak
		case <-tick.C:
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			peak = max(peak, stats.HeapAlloc)
		}
	}
}
