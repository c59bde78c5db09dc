package together

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/doctor"
	"orch/engine/api"
	"orch/engine/monitor/problem"
)

func TestRequestsThatStopAreANoteWithoutAMessage(t *testing.T) {
	require.Empty(t, messages(t, func(c *examined) {
		c.do("deploy shop", 5*time.Minute)
		healthy := c.State.View().NodeNamed(hosts[0]).Facts
		facts := proto.CloneOf(healthy)
		facts.Symptoms = []*api.Symptom{{
			Kind: api.SymptomRequestsStopped, Service: "shop/web", Since: timestamppb.New(c.Now),
		}}
		c.check(c.NodeSet(hosts[0], &api.SetNode{Facts: facts}))
		c.do("orch status", 15*time.Minute)

		report, err := doctor.Examine(context.Background(), c.client(admin), doctor.Options{SkipNetworks: true})
		if c.check(err); err != nil {
			return
		}
		isStop := func(f problem.Finding) bool { return f.Code == problem.CodeRequestsStopped }
		if len(report.Findings) > 0 || !slices.ContainsFunc(report.Notes, isStop) {
			c.failf("doctor has the findings %v and the notes %v", report.Findings, report.Notes)
		}
		c.check(c.NodeSet(hosts[0], &api.SetNode{Facts: healthy}))
	}))
}
