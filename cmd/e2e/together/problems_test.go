package together

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/engine/monitor/examiner"
	"orch/engine/monitor/problem"
	"orch/engine/monitor/webhook"
)

// examined is a cluster that is examined as often as by a leader.
type examined struct {
	*cluster
	watch problem.Watch
	read  uint64   // how many events have been read
	sent  []string // to a default webhook
}

// do starts a line of a script, and lets a time pass.
func (c *examined) do(line string, d time.Duration) {
	_, err := c.run(line + " &")
	c.check(err)
	history := func() []*api.Event {
		all, _, _ := c.history.Since(0)
		return all
	}
	for range d / examiner.Interval {
		c.advance(examiner.Interval)
		p, err := examiner.Gather(context.Background(), c.client(admin))
		if c.check(err); err != nil {
			return
		}
		stored := c.State.View().Problems()
		found := p.Examine()
		rows := c.watch.Next(found, stored, history, c.Now)
		if len(rows) > 0 || slices.ContainsFunc(stored, (*api.Problem).GetEnded) {
			change := &api.Command_ChangeProblems{ChangeProblems: &api.ChangeProblems{Problems: rows}}
			_, err = c.Propose(&api.Command{Kind: change})
			c.check(err)
		}
		c.deleteLapsed(found)
		var events []*api.Event
		events, c.read, _ = c.history.Since(c.read)
		for _, e := range events {
			if webhook.Wants(&api.Webhook{}, e) {
				c.sent = append(c.sent, webhook.Text("", e))
			}
		}
	}
}

// messages returns what a default webhook gets during a script.
func messages(t *testing.T, script func(c *examined)) []string {
	c := &examined{}
	done := play(t, func(started *cluster) {
		c.cluster = started
		_, c.read, _ = c.history.Since(0)
		script(c)
	})
	require.NoError(t, done.fault)
	return c.sent
}

func TestAHealthyHourSendsNoMessage(t *testing.T) {
	require.Empty(t, messages(t, func(c *examined) {
		const shop, blog = "deploy shop db backup upgrade members global", "deploy blog db sleeps db-sleeps"
		for _, tag := range []string{"1", "slow", "2", "slow"} { // tasks of "slow" take 45 s to start
			c.do(shop+" tag="+tag, 6*time.Minute)
			c.do(blog+" tag="+tag, 3*time.Minute)
			c.do("orch service scale shop/web=5", time.Minute)
			c.do("load", time.Minute)
			c.autoscale(time.Hour, scale.Reading{}, 0)
			c.do("orch service scale shop/web=1", time.Minute)
			c.do("request blog/web", 3*time.Minute)
		}
		events, _, _ := c.history.Since(0)
		var types []string
		for _, e := range events {
			types = append(types, e.Type)
		}
		require.Subset(t, types, []string{"rollout.succeeded", "service.scaled", "service.asleep", "service.woken"})
	}))
}

func TestAPlannedRebootSendsNoMessage(t *testing.T) {
	require.Empty(t, messages(t, func(c *examined) {
		c.do("deploy shop db backup members global", 3*time.Minute)
		for _, host := range hosts[1:] {
			c.do("orch node drain "+host+" --stop", 2*time.Minute)
			c.do("down "+host, 5*time.Minute)
			c.do("up "+host, time.Minute)
			c.do("orch node activate "+host, 3*time.Minute)
		}
	}))
}

func TestAMissingVolumeIsOneMessage(t *testing.T) {
	sent := messages(t, func(c *examined) {
		c.do("deploy shop db", 3*time.Minute)
		node := c.State.View().Copies("shop/data")[0].NodeName
		c.do("down "+node, 5*time.Second)
		c.do("wipe "+node, 5*time.Second)
		c.do("up "+node, 10*time.Minute)
		c.do("orch volume abandon shop/data --force", 5*time.Minute)
	})
	require.Len(t, sent, 4)
	for i, want := range []string{"node down", "node up", "volume missing", "volume abandoned"} {
		require.Contains(t, sent[i], want)
	}
}

func TestOneCauseIsOneMessageAndSoIsItsEnd(t *testing.T) {
	for fault, want := range map[string][2]string{
		"down": {"node down", "node up"}, "stop-docker": {"node runtime down", "node runtime up"},
	} {
		for _, host := range hosts[1:] {
			sent := messages(t, func(c *examined) {
				c.do("deploy shop db backup members global", 3*time.Minute)
				c.do(fault+" "+host, 10*time.Minute)
				c.do("up "+host, 5*time.Minute)
			})
			require.Len(t, sent, 2)
			require.Contains(t, sent[0], want[0])
			require.Contains(t, sent[1], want[1])
		}
	}
}
