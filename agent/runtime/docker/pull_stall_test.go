package docker

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"orch/internal/wake"
)

// A script has a pull's messages as LAYER:STATUS, one for each minute. "+" adds a byte, and "!" marks a pull that must
// be canceled. The statuses are Docker's; see pullMessage.phase.
func TestStalls(t *testing.T) {
	quiet, slow := strings.Repeat(",", 10), strings.Repeat("a:Downloading+,", 20)+"a:Pull complete"
	for name, scripts := range map[string][]string{
		"no manifest":              {"!" + quiet},
		"no first byte":            {"!a:Pulling fs layer" + quiet},
		"no configuration":         {"!a:Pull complete" + quiet},
		"silence":                  {"!a:Download complete,b:Downloading+" + quiet, slow},
		"silence after a retry":    {"!a:Download complete,b:Downloading+,b:Retrying in 1 second" + quiet},
		"containerd repeats":       {"!" + strings.Repeat("a:Downloading,", 10)},
		"long extraction":          {"b:Pulling fs layer,a:Extracting" + quiet, "c:Download complete" + quiet},
		"endless extraction":       {"!" + strings.Repeat("a:Extracting+,", 70)},
		"behind a slow pull":       {slow, "b:Waiting" + quiet},
		"behind a stalled pull":    {"!a:Downloading+" + quiet, "b:Waiting,,,b:Downloading+"},
		"a shared layer stalls":    {"!b:Downloading+" + quiet, "!b:Downloading," + slow},
		"a shared layer has ended": {"!c:Pull complete,b:Downloading+" + quiet, "c:Pull complete," + slow},
	} {
		synctest.Test(t, func(t *testing.T) {
			var s pulls
			var work sync.WaitGroup
			for i, script := range scripts {
				script, stalls := strings.CutPrefix(script, "!")
				work.Go(func() {
					if err := s.watch(t.Context(), scripted(script)); errors.Is(err, errStalled) != stalls {
						t.Errorf("%s: pull %d: %v", name, i, err)
					}
				})
			}
			work.Wait()
		})
	}
}

func scripted(script string) func(context.Context, func(pullMessage)) error {
	return func(ctx context.Context, note func(pullMessage)) error {
		var m pullMessage
		for step := range strings.SplitSeq(script, ",") {
			m.ProgressDetail.Current += int64(strings.Count(step, "+"))
			if m.ID, m.Status, _ = strings.Cut(strings.TrimSuffix(step, "+"), ":"); step != "" {
				note(m)
			}
			wake.Sleep(ctx, time.Minute)
		}
		return ctx.Err()
	}
}
