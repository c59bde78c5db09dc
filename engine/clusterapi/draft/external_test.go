package draft

import (
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/state"
)

// An external network or volume must exist on some node; a node that doesn't report those it has may have it.
func TestExternalObjects(t *testing.T) {
	stack := &api.StackSpec{Name: "app", Networks: []*api.NetworkSpec{{Name: "shared", External: true}},
		Services: []*api.ServiceSpec{
			{Name: "web", Task: &api.TaskSpec{Runtime: "docker", Networks: []string{"shared"},
				Mounts: []*api.Mount{{Type: api.MountVolume, Source: "data"}}}},
		},
		Volumes: []*api.VolumeSpec{{Name: "data", External: true}, {Name: "unused", External: true}}}
	volumes := map[bool]string{true: "other", false: "data other"}
	for name, c := range map[string]struct {
		nodes   [][]string
		refused bool
	}{
		"on one":         {[][]string{{"bridge"}, {"bridge", "shared"}}, false},
		"on none":        {[][]string{{"bridge"}, {"bridge", "host"}}, true},
		"an older agent": {[][]string{{"bridge"}, nil}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := state.New()
			for i, networks := range c.nodes {
				id := string(rune('a' + i))
				node := &api.Node{Id: id, Name: id, Role: "agent", Status: "up", Availability: "active",
					Facts: &api.NodeFacts{
						Runtimes: []*api.RuntimeFacts{{Name: "docker", Networks: networks,
							ListsVolumes: networks != nil, Volumes: strings.Fields(volumes[c.refused || i == 0])}},
					}}
				r := s.Apply(uint64(i+1), &api.Command{Version: 1, Kind: &api.Command_PutNode{PutNode: node}})
				if r.Err != nil {
					t.Fatal(r.Err)
				}
			}
			err := checkExternalObjects(s.View(), stack)
			if (err != nil) != c.refused ||
				err != nil && (!strings.Contains(err.Error(), "docker network create shared") ||
					!strings.Contains(err.Error(), "docker volume create data")) {
				t.Errorf("got %v", err)
			}
		})
	}
}
