package problem

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestTheNoticeForCrashesCountsFromTheFirstOne(t *testing.T) {
	firstCrash := time.Unix(1e9, 0)
	crashes := func(isNote bool) Finding {
		return symptomFinding(subject(KindService, "shop/web"), &api.ServiceProblem{
			Code: string(CodeTaskRestarting), Note: isNote, Since: timestamppb.New(firstCrash),
		})
	}
	const soon = 30 * time.Second
	for name, c := range map[string]struct {
		finding            Finding
		thirdCrash, raised time.Duration
	}{
		"quick crashes":        {crashes(false), soon, Notice},
		"slow crashes":         {crashes(false), 5 * time.Minute, 5*time.Minute + time.Second},
		"other replicas serve": {crashes(true), soon, soon + Notice},
		"its database is down": {crashes(false).causedBy(subject(KindService, "shop/db")), soon, soon + Notice},
	} {
		var w Watch
		var rows []*api.Problem
		var raised []time.Duration
		for at := c.thirdCrash; at < 10*time.Minute; at += time.Second {
			changed := w.Next([]Finding{c.finding}, rows, func() []*api.Event { return nil }, firstCrash.Add(at))
			if len(changed) > 0 {
				rows = changed
				raised = append(raised, at)
			}
		}
		require.Equal(t, []time.Duration{c.raised}, raised, name)
	}
}
