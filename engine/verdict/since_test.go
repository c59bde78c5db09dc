package verdict_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestHealthBeginsWithAFailedCheckOrASymptom(t *testing.T) {
	for name, happens := range map[string]func(*site){
		"unready": func(s *site) { s.SetReady("shop/web.1#1", false) },
		"slow":    func(s *site) { s.SetSlow("shop/web.1#1") },
		"paused": func(s *site) {
			facts := proto.CloneOf(s.State.View().NodeNamed("a").Facts)
			facts.Symptoms = []*api.Symptom{
				{Kind: api.SymptomPaused, Service: "shop/web", Task: "shop/web.1#1", Since: timestamppb.New(s.Now)},
			}
			require.NoError(t, s.NodeSet("a", &api.SetNode{Facts: facts}))
		},
	} {
		s := newSite(t)
		s.deploy()
		start := s.Now
		happens(s)
		s.then(nil)
		require.Equal(t, start, s.status().Health.Since.AsTime(), name)
	}
}
