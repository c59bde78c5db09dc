package cluster

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"orch/cmd/internal/testhosts"
	"orch/internal/wake"
)

// acks follows the files in which the writers of postgresPlaybook note their commits.
type acks struct {
	dir   string
	hosts []*testhosts.Host

	mu     sync.Mutex
	rows   []string
	newest int64                           // timeline, which each new primary raises by one
	times  map[*testhosts.Host][]time.Time // at which its writer was seen to have committed
}

func newAcks(dir string, hosts []*testhosts.Host) *acks {
	return &acks{dir: dir, hosts: hosts, times: map[*testhosts.Host][]time.Time{}}
}

// follow reads the files every 50 ms, until stop is called.
func (a *acks) follow(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	for _, h := range a.hosts {
		readers.Go(func() {
			for offset := int64(0); wake.Sleep(ctx, 50*time.Millisecond); {
				offset += a.read(h, offset)
			}
		})
	}
	return func() {
		cancel()
		readers.Wait()
	}
}

// read takes the whole lines of a host's file from an offset on, and returns their size.
func (a *acks) read(h *testhosts.Host, offset int64) int64 {
	file, err := os.Open(filepath.Join(a.dir, h.Name))
	if err != nil {
		return 0 // its writer hasn't started; await reports one that never does
	}
	defer file.Close()
	content, _ := io.ReadAll(io.NewSectionReader(file, offset, 1<<20))
	text := string(content[:strings.LastIndexByte(string(content), '\n')+1])
	a.mu.Lock()
	defer a.mu.Unlock()
	for line := range strings.Lines(text) {
		id, hex, _ := strings.Cut(strings.TrimSpace(line), "|")
		if timeline, err := strconv.ParseInt(hex, 16, 64); err == nil {
			a.rows = append(a.rows, id)
			a.newest = max(a.newest, timeline)
			a.times[h] = append(a.times[h], time.Now())
		}
	}
	return int64(len(text))
}

func (a *acks) ids() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clip(a.rows)
}

func (a *acks) timeline() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.newest
}

// last returns when the writers of all hosts but one had last committed: the earliest and the latest of these times.
func (a *acks) last(but *testhosts.Host) (earliest, latest time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var all []time.Time
	for _, h := range a.hosts {
		switch times := a.times[h]; {
		case h == but:
		case len(times) == 0:
			all = append(all, time.Time{})
		default:
			all = append(all, times[len(times)-1])
		}
	}
	return slices.MinFunc(all, time.Time.Compare), slices.MaxFunc(all, time.Time.Compare)
}

// await waits until the writers of all hosts but one have committed after a time.
func (a *acks) await(ctx context.Context, after time.Time, but *testhosts.Host) error {
	return poll(ctx, 3*time.Minute, 100*time.Millisecond, func(context.Context) (bool, error) {
		earliest, _ := a.last(but)
		return earliest.After(after), errors.New("a writer doesn't commit")
	})
}

// longestGap returns the longest time since a moment in which one of the writers of all hosts but one didn't commit.
func (a *acks) longestGap(since time.Time, but *testhosts.Host) (longest time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for h, times := range a.times {
		for i := len(times) - 1; h != but && i > 0 && times[i].After(since); i-- {
			longest = max(longest, times[i].Sub(times[i-1]))
		}
	}
	return longest
}

// countMissing returns how many ids aren't among the lines of a text.
func countMissing(ids []string, text string) (n int) {
	stored := map[string]bool{}
	for id := range strings.FieldsSeq(text) {
		stored[id] = true
	}
	for _, id := range ids {
		if !stored[id] {
			n++
		}
	}
	return n
}
