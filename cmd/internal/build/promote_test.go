package build

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestPromote(t *testing.T) {
	images := func(ids string) (all []*api.Image) {
		for id := range strings.FieldsSeq(ids) {
			all = append(all, &api.Image{Stack: "test", Id: id, Platform: "linux/amd64"})
		}
		return all
	}
	for name, c := range map[string]struct {
		Options
		own, offered, withheld string
		isUnrelated            bool
		want, says, fails      string
	}{
		"a missing image":     {offered: "b", want: "b", says: "Taking"},
		"a dry run":           {Options: Options{DryRun: true}, offered: "b", want: "b"},
		"an unchanged source": {own: "a", offered: "b", withheld: "why", want: "a"},
		"a rebuild":           {Options: Options{Rebuild: true}, offered: "b"},
		"a withheld image":    {withheld: "why", says: "why"},
		"a named stack":       {Options: Options{From: "test"}, own: "a", offered: "b", want: "b", says: "Taking"},
		"the same again":      {Options: Options{From: "test"}, own: "b", offered: "b", want: "b"},
		"an untested source":  {Options: Options{From: "test"}, own: "a", fails: "no image of this source"},
		"another build":       {Options: Options{From: "test"}, isUnrelated: true, says: "isn't taken"},
	} {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			j := &job{Options: c.Options, Build: &spec.Build{Spec: &api.BuildSpec{}}, store: &memory{}}
			j.Log = &log
			found := &api.FoundImages{
				Platforms: []string{"linux/amd64"}, Images: images(c.own), Offered: images(c.offered),
				Withheld: c.withheld, Unrelated: c.isUnrelated,
			}
			taken, err := j.promote(t.Context(), found)
			if c.fails != "" {
				require.ErrorContains(t, err, c.fails)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, withPlatform(found.Images, "linux/amd64").GetId())
			require.Equal(t, c.want != c.own, len(taken) == 1)
			require.Contains(t, log.String(), c.says)
			require.Equal(t, c.says == "", log.Len() == 0)
		})
	}
}
