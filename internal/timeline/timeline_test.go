package timeline_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"orch/internal/timeline"
)

type line struct {
	at   time.Duration
	from int
}

func merge(patience time.Duration) *timeline.Merge[line] {
	return &timeline.Merge[line]{Patience: patience, At: func(l line) time.Time { return time.Unix(0, int64(l.at)) }}
}

// Streams that end are merged in order, however long they are and whoever is slow.
func TestEndingStreams(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		lengths := rapid.SliceOfN(rapid.IntRange(0, 600), 1, 5).Draw(r, "lengths")
		slow := rapid.IntRange(0, len(lengths)-1).Draw(r, "slow")
		synctest.Test(t, func(t *testing.T) {
			m, want := merge(0), []line{}
			for from, n := range lengths {
				s := m.Stream()
				for i := range n {
					want = append(want, line{time.Duration(i * (from + 1)), from})
				}
				go func() {
					defer s.Close()
					for i := range n {
						if from == slow {
							time.Sleep(time.Second)
						}
						if err := s.Put(t.Context(), line{time.Duration(i * (from + 1)), from}); err != nil {
							t.Error(err)
						}
					}
				}()
			}
			var got []line
			for len(got) < len(want) {
				some, err := m.Next(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, some...)
			}
			if !slices.IsSortedFunc(got, func(a, b line) int { return int(a.at - b.at) }) {
				t.Errorf("%d lines of streams with %d are out of order", len(got), lengths)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			if l, err := m.Next(ctx); err == nil {
				t.Errorf("a line too many: %v", l)
			}
		})
	})
}

// A silent stream delays the others only by the patience, and not at all once they have much to say.
func TestSilentStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := merge(100 * time.Millisecond)
		silent, busy := m.Stream(), m.Stream()
		put := func(s *timeline.Stream[line], at time.Duration) {
			if err := s.Put(t.Context(), line{at: at}); err != nil {
				t.Error(err)
			}
		}
		next := func(after time.Duration, want ...time.Duration) {
			t.Helper()
			start, got := time.Now(), []time.Duration(nil)
			all, err := m.Next(t.Context())
			for _, l := range all {
				got = append(got, l.at)
			}
			if err != nil || !slices.Equal(got, want) || time.Since(start) != after {
				t.Errorf("got %v, %v after %s; want %v after %s", got, err, time.Since(start), want, after)
			}
		}
		put(busy, 7)
		next(100*time.Millisecond, 7)
		put(busy, 9)
		put(silent, 8)
		next(0, 8)
		next(100*time.Millisecond, 9)

		ended := false
		go func() {
			for i := range 256 + 2 {
				put(busy, time.Duration(i))
			}
			ended = true
		}()
		if synctest.Wait(); ended {
			t.Error("a stream may be as far ahead as it likes")
		}
		next(0, 0)
		if synctest.Wait(); ended {
			t.Error("a stream may be as far ahead as it likes")
		}
		next(0, 1)
		synctest.Wait()
		silent.Close()
		if all, _ := m.Next(t.Context()); len(all) != 256 || !ended {
			t.Errorf("got %d lines, and all were taken: %t", len(all), ended)
		}
	})
}

func BenchmarkMerge(b *testing.B) {
	m := merge(0)
	for from := range 4 {
		s := m.Stream()
		go func() {
			defer s.Close()
			for i := range b.N {
				_ = s.Put(context.Background(), line{time.Duration(i), from})
			}
		}()
	}
	b.ResetTimer()
	for left := 4 * b.N; left > 0; {
		all, _ := m.Next(context.Background())
		left -= len(all)
	}
}

func TestAwaitedStreamComesFirstUnlessItHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := merge(time.Millisecond)
		old, current := m.AwaitedStream(time.Minute), m.Stream()
		_ = current.Put(t.Context(), line{at: 2}) // there is room
		time.AfterFunc(time.Second, func() { _ = old.Put(t.Context(), line{at: 1}) })
		for _, want := range []line{{at: 1}, {at: 2}} {
			if got, err := m.Next(t.Context()); !slices.Equal(got, []line{want}) {
				t.Fatalf("got %v and %v, want %v", got, err, want)
			}
		}
	})
}
