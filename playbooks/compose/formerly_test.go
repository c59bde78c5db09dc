package compose_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
)

func TestFormerly(t *testing.T) {
	for name, c := range map[string]struct {
		volume, want string
		deployed     *api.VolumeSpec
		noted        bool
	}{
		"plain":         {want: "myshop_db"},
		"named":         {volume: "{name: old.db}", want: "old.db"},
		"project named": {volume: "{}\nname: Our.Shop", want: "ourshop_db"},
		"external":      {volume: "{external: true}"},
		"a folder":      {volume: "{driver_opts: {type: none, o: bind, device: /srv/db}}"},
		"not pinned":    {volume: "{x-orch-pin: false}", want: "myshop_db"},
		"like orch's":   {volume: "{name: orch_a_b}", noted: true},
		"deployed":      {deployed: &api.VolumeSpec{Name: "db"}},
		"deployed with": {deployed: &api.VolumeSpec{Name: "db", Formerly: []string{"myshop_db"}}, want: "myshop_db"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "My.Shop", "compose.yml")
			require.NoError(t, os.Mkdir(filepath.Dir(file), 0o755))
			yaml := "services: {db: {image: db, volumes: [db:/data]}}\nvolumes:\n  db: " + c.volume + "\n"
			require.NoError(t, os.WriteFile(file, []byte(yaml), 0o644))
			p, err := project.Read(t.Context(), project.Options{Files: []string{file}})
			require.NoError(t, err)
			var o compose.Options
			if c.deployed != nil {
				o.Target.Stack = &api.StackSpec{Volumes: []*api.VolumeSpec{c.deployed}}
			}
			result, err := compose.Import(p, o)
			require.NoError(t, err)
			check(t, result)
			got, noted := "", false
			if m := regexp.MustCompile(`formerly = \["(.*)"\]`).FindSubmatch(result.Text); m != nil {
				got = string(m[1])
			}
			for _, n := range result.Notes {
				noted = noted || strings.Contains(n.String(), "doesn't take over")
			}
			require.Equal(t, c.want, got)
			require.Equal(t, c.noted, noted)
		})
	}
}
