package access_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

func TestMayRunImages(t *testing.T) {
	s, theirs, ours := state.New(), strings.Repeat("db", 32), strings.Repeat("a1", 32)
	o := &api.Operator{Name: "ci", Role: api.RoleDeploy, KeyDigest: "key", Stacks: []string{"a"}}
	require.NoError(t, s.Apply(1, &api.Command{Kind: &api.Command_PutOperator{PutOperator: o}}).Err)
	for stack, id := range map[string]string{"a": ours, "b": theirs} {
		image := &api.Image{Stack: stack, Id: "sha256:" + id, Platform: "linux/amd64"}
		require.NoError(t, s.Apply(2, &api.Command{Kind: &api.Command_PutImage{PutImage: image}}).Err)
	}
	for name, may := range map[string]bool{
		"localhost/orch/image:" + theirs: false, "sha256:" + theirs: false, "db": false, "sha256:dbd": false,
		"localhost/orch/image:" + ours: true, "db:latest": true, "redis": true,
	} {
		c := routed("a")
		c.GetPutRelease().Release.Spec.Services[0].Task.Image = name
		err := access.MayPropose(s.View(), ca.Identity{Role: ca.Operator, ID: "ci"}, c)
		require.Equal(t, may, err == nil, "%s: %v", name, err)
	}
}

func TestImageRights(t *testing.T) {
	s, index := state.New(), uint64(0)
	apply := func(c *api.Command) {
		index++
		require.NoError(t, s.Apply(index, c).Err)
	}
	for name, stacks := range map[string][]string{"ci": {"a*"}, "ann": nil} {
		o := &api.Operator{Name: name, Role: api.RoleDeploy, KeyDigest: name, Stacks: stacks}
		apply(&api.Command{Kind: &api.Command_PutOperator{PutOperator: o}})
	}
	shared := "sha256:" + strings.Repeat("a", 64)
	for stack, id := range map[string]string{"a2": shared, "b": shared, "c": "sha256:" + strings.Repeat("c", 64)} {
		image := &api.Image{Stack: stack, Id: id, Platform: "linux/amd64"}
		apply(&api.Command{Kind: &api.Command_PutImage{PutImage: image}})
	}
	own, update := &api.ImageRights{Ids: []string{shared}}, phrase.Update("web", "task.image")
	for i, step := range []struct {
		by, holder, image string
		cause             *api.Phrase
		want              *api.ImageRights
	}{
		{"ann", "", "c1", phrase.Run, nil},
		{"ci", "ci", "c1", phrase.Run, &api.ImageRights{Names: []string{"c1"}}},
		{"ci", "ci", "redis:8", phrase.Run, &api.ImageRights{}},
		{"ci", "ci", "c2", update, own},
		{"ann", "ci", "c2", update, own}, // of another field
		{"ann", "ci", "c3", update, &api.ImageRights{Names: []string{"c3"}}},
		{"ann", "ci", "c4", phrase.Rollback(1), own},
		{"root@example.com", "ci", "localhost/orch/image:c5", update, own},
		{"ann", "", "c2", phrase.Run, &api.ImageRights{Names: []string{"c2"}}},
	} {
		c := routed("a")
		r := c.GetPutRelease().Release
		c.GetPutRelease().BaseRelease, r.By, r.ConfinedTo, r.CausePhrase = uint64(i), step.by, step.holder, step.cause
		task := r.Spec.Services[0].Task
		task.Sidecars = []*api.Sidecar{{Name: "side", Task: &api.TaskSpec{Image: step.image}}}
		apply(c)
		require.Equal(t, step.want, access.ImageRights(s.View(), "a", task), "release %d", i+1)
	}
}
