package dispatch

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

// Nodes that can't or don't give their access log are named, and the others' lines arrive.
func TestAccessLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &Dispatcher{Store: nothing{state: state.New()}, sessions: map[string]*session{}}
		answers := map[string][]*api.LogBatch{
			"fine":   {{Access: true}, {Lines: []*api.LogLine{{Text: []byte("line")}}}, {End: true}},
			"old":    {{End: true}},
			"silent": nil,
			"slow":   {{Access: true}},
		}
		byNode := map[string][]string{"away": nil}
		for node := range answers {
			d.sessions[node] = &session{node: node, closed: make(chan struct{})}
			byNode[node] = nil
		}
		var got []string
		ended := make(chan error)
		go func() {
			ended <- d.Logs(t.Context(), byNode, &api.LogRequest{AccessOf: "shop"}, func(b *api.LogBatch) error {
				for _, l := range b.Lines {
					got = append(got, string(l.Text))
				}
				if b.Error != "" {
					got = append(got, b.Error)
				}
				return nil
			})
		}()
		synctest.Wait()
		lines := map[string]chan logPart{}
		for node := range answers {
			ask := d.sessions[node].queue[0].GetLogs()
			if ask.AccessOf != "shop" {
				t.Errorf("node %s was asked %v", node, ask)
			}
			lines[node] = d.logs.all[ask.Subscription].lines
		}
		for node, all := range answers {
			for _, b := range all {
				lines[node] <- logPart{node, b}
			}
		}
		<-time.After(confirmTimeout)
		synctest.Wait()
		lines["slow"] <- logPart{"slow", &api.LogBatch{End: true}}
		if err := <-ended; err != nil {
			t.Error(err)
		}
		slices.Sort(got)
		want := []string{
			"line",
			"node away isn't connected: its access log is missing",
			"node old runs a version of orch that has no access logs: upgrade it",
			"node silent doesn't answer: its access log is missing",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q", got)
		}
	})
}

func TestLogsThatAreNotFollowedGiveUpOnASilentNode(t *testing.T) {
	for name, c := range map[string]struct {
		request *api.LogRequest
		after   time.Duration // 0: never
	}{
		"tail":     {&api.LogRequest{Tail: 10}, logSilenceTimeout},
		"search":   {&api.LogRequest{Filter: &api.LogFilter{}}, searchSilenceTimeout},
		"followed": {&api.LogRequest{Follow: true}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				hanging := &session{node: "n1", closed: make(chan struct{})}
				d := &Dispatcher{Store: nothing{state: state.New()}, sessions: map[string]*session{"n1": hanging}}
				ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
				defer cancel()
				start := time.Now()
				var problems []string
				err := d.Logs(ctx, map[string][]string{"n1": {"s/web.1#1"}}, c.request, func(b *api.LogBatch) error {
					problems = append(problems, b.Error)
					return nil
				})
				if c.after == 0 {
					require.ErrorIs(t, err, context.DeadlineExceeded)
					require.Empty(t, problems)
					return
				}
				require.NoError(t, err)
				require.Equal(t, []string{"node n1 doesn't answer: its logs may be incomplete"}, problems)
				require.Equal(t, c.after, time.Since(start))
			})
		})
	}
}
