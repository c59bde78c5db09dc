package spec_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/testseed"
)

// The index finds the same folders as a comparison with every mount of the stack.
func TestFoldersFindAllOverlaps(t *testing.T) {
	random := testseed.Rand(t)
	paths := []string{"/srv", "/srv/a", "/srv/a/b", "/srv/a/b/c", "/srv/a-b", "/srv/a.b/c", "/srv/ab", "/data"}
	for range 300 {
		stack := &api.StackSpec{}
		for i := range 5 {
			m := &api.Mount{Type: api.MountBind, Source: paths[random.IntN(len(paths))], ReadOnly: random.IntN(3) == 0}
			svc := &api.ServiceSpec{Name: fmt.Sprint("s", i), Task: &api.TaskSpec{Mounts: []*api.Mount{m}}}
			if random.IntN(5) == 0 {
				svc.Mode = api.ModeGlobal
			}
			stack.Services = append(stack.Services, svc)
		}
		for _, svc := range stack.Services {
			own, want, got := svc.Task.Mounts[0], map[string]bool{}, map[string]bool{}
			for _, other := range stack.Services {
				m, local := other.Task.Mounts[0], svc.Mode != api.ModeGlobal && other.Mode != api.ModeGlobal
				if !m.ReadOnly && (other == svc || local && spec.Overlap(m.Source, own.Source)) {
					want[m.Source] = m.Source != own.Source
				}
			}
			for _, d := range spec.DataOf(stack, spec.FoldersOf(stack), svc.Name, svc.Task) {
				got[d.Name] = d.Indirect
			}
			require.True(t, maps.Equal(want, got), "%s in %v: got %v, want %v", svc.Name, stack, got, want)
		}
	}
}

func TestFindNeedsNoOrder(t *testing.T) {
	for _, all := range [][]*api.VolumeSpec{
		{{Name: "a"}, {Name: "b"}, {Name: "c"}}, {{Name: "c"}, {Name: "a"}, {Name: "b"}}, nil,
	} {
		for _, v := range all {
			require.Same(t, v, spec.Find(all, v.Name))
		}
		require.Nil(t, spec.Find(all, "d"))
	}
}
