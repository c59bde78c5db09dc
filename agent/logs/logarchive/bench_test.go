package logarchive_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/logs/logarchive"
	"orch/agent/task"
)

// BenchmarkArchive saves and reads logs of 10 and 100 MB. It reports all memory that each step allocates, and its time
// relative to gzip at its fastest level, which gets the same lines in memory and doesn't parse them.
func BenchmarkArchive(b *testing.B) {
	for _, n := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint(n, "lines"), func(b *testing.B) {
			var plain, packed bytes.Buffer
			var lines []task.Line
			_ = requests(n)(func(l task.Line) error {
				fmt.Fprintf(&plain, "%d %s %s\n", l.Time.UnixNano(), l.Stream, l.Text)
				l.Text = bytes.Clone(l.Text)
				lines = append(lines, l)
				return nil
			})
			a := logarchive.Open(logarchive.Config{Dir: b.TempDir(), Size: 1 << 30, Logger: slog.Default()})
			seconds, allocated := map[string]float64{}, map[string]float64{}
			measure := func(name string, do func() error) {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				start := time.Now()
				require.NoError(b, do())
				seconds[name] += time.Since(start).Seconds()
				runtime.ReadMemStats(&after)
				allocated[name] = float64(after.TotalAlloc - before.TotalAlloc)
			}
			from := source(func(emit func(task.Line) error) (err error) {
				for i := 0; i < n && err == nil; i++ {
					err = emit(lines[i])
				}
				return err
			})
			for i := 1; b.Loop(); i++ {
				t, discard := attempt(i), func(task.Line) error { return nil }
				require.NoError(b, a.Expect(t))
				measure("save", func() error { return a.Save(b.Context(), t, from, -1) })
				measure("read", func() error {
					return a.Read(b.Context(), a.Log(t.Key), task.LogOptions{Tail: -1}, discard)
				})
				measure("gzip", func() error {
					z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
					_, _ = z.Write(plain.Bytes())
					return z.Close()
				})
				measure("gunzip", func() error {
					z, _ := gzip.NewReader(&packed)
					_, err := io.Copy(io.Discard, z)
					return err
				})
			}
			b.ReportMetric(seconds["save"]/seconds["gzip"], "save/gzip")
			b.ReportMetric(seconds["read"]/seconds["gunzip"], "read/gunzip")
			b.ReportMetric(allocated["save"]/1024, "KiB/save")
			b.ReportMetric(allocated["read"]/1024, "KiB/read")
		})
	}
}
