package problem

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestDoctorCountsCopiesOfImages(t *testing.T) {
	for name, c := range map[string]struct {
		engines, nodes string
		releases       []uint64 // 2 is the current one
		age            time.Duration
		down           bool // engine c
		want           string
	}{
		"everywhere":           {engines: "a b c", releases: []uint64{2}, age: time.Hour},
		"just pushed":          {engines: "a b", releases: []uint64{2}},
		"never copied":         {engines: "a b", releases: []uint64{1}, age: time.Hour, want: "lack a copy: c"},
		"an engine is down":    {engines: "a b", releases: []uint64{2}, age: time.Hour, down: true},
		"one copy":             {engines: "a", releases: []uint64{2}, want: "lack a copy: b, c"},
		"only on a node":       {nodes: "d", releases: []uint64{2}, want: "lack a copy: a, b, c"},
		"lost":                 {releases: []uint64{1, 2}, want: "no engine or node"},
		"lost, of an old one":  {releases: []uint64{1}},
		"named by no releases": {engines: "a"},
	} {
		p, got := healthy(), ""
		p.Stacks[0].Release = 2
		if c.down {
			p.Info.Engines[2].State = api.EngineUnreachable
		}
		p.Images = []*api.ListedImage{{
			Image:    &api.Image{Stack: "shop", Id: "sha256:1a", PushedAt: timestamppb.New(p.Now.Add(-c.age))},
			Releases: c.releases, Engines: strings.Fields(c.engines), Nodes: strings.Fields(c.nodes),
		}}
		for _, f := range p.Examine() {
			if f.About == "image 1a of stack shop" {
				got += f.Problem
			}
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
