package localcopy

import (
	"crypto/rand"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The pause of a volume all of whose files have changed since the last warm pass, without a runtime's own share.
func BenchmarkLastPass(b *testing.B) {
	const files, size, page = 8, 32 << 20, 8 << 10
	for _, kind := range []string{"here", "xfs"} {
		for _, every := range []int{100, 1} {
			b.Run(fmt.Sprintf("%s/1 in %d pages", kind, every), func(b *testing.B) {
				dir := b.TempDir()
				if kind != "here" {
					dir = mount(b, kind, "2g")
				}
				c := Copy{From: dir + "/from", To: dir + "/to", Memory: dir + "/memory"}
				data := make([]byte, size)
				for i := range files {
					write(b, fmt.Sprint(c.From, "/", i), data)
				}
				var paused time.Duration
				for b.Loop() {
					require.NoError(b, c.Warm(b.Context()))
					rand.Read(data[:page])
					for i := range files {
						f, err := os.OpenFile(fmt.Sprint(c.From, "/", i), os.O_WRONLY, 0)
						for at := 0; at < size && err == nil; at += every * page {
							_, err = f.WriteAt(data[:page], int64(at))
						}
						require.NoError(b, err)
						f.Close()
					}
					var began time.Time
					_, err := c.run(b.Context(), job{Kind: last}, func() error { began = time.Now(); return nil })
					require.NoError(b, err)
					paused += time.Since(began)
				}
				b.ReportMetric(paused.Seconds()/float64(b.N)/(files*size/1e9), "paused-s/GB")
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}
