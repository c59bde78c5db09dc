package web

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/web/tree"
)

// BenchmarkFrame measures script and layout in Chromium for a frame in which 10 of 1,000 tasks change.
func BenchmarkFrame(b *testing.B) {
	ctx, _ := openInChromium(b, newFake(1000))
	c := newFake(1000)
	s := newSession(ctx, c)
	show := s.overview(nil)
	view := func() *tree.Element {
		cs, err := s.watcher.fetch(ctx, nil)
		require.NoError(b, err)
		e, err := show(ctx, cs)
		require.NoError(b, err)
		return e
	}
	var times []float64
	for last, n := view(), 0; b.Loop(); n++ {
		for i := range 10 {
			c.set(i*100, n%2 == 1, "")
		}
		next := view()
		patches, err := json.Marshal(tree.Diff(last, next))
		require.NoError(b, err)
		took, err := chromedp.Run(ctx, chromedp.Evaluate[float64](fmt.Sprintf(
			"{ const t = performance.now(); apply(%s); document.body.offsetHeight; performance.now() - t }", patches)))
		require.NoError(b, err)
		last, times = next, append(times, took)
	}
	slices.Sort(times)
	b.ReportMetric(times[len(times)/2], "ms/frame")
	b.ReportMetric(times[len(times)*99/100], "p99-ms/frame")
}
