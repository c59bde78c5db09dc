package doctor

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks/eval"
)

const databases = `load("@orch//mariadb.star", "mariadb")
load("@orch//postgres.star", "postgres")
own = service("own", image = "own", configs = [config("own-scripts", dir = "scripts", path = "/scripts")])
stack("shop", services = postgres("pg", version = 17).services + mariadb("maria", version = "11.4").services + [own])
`

func TestOnlyChangedScriptsOfTheLibraryAreOld(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "scripts"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "scripts/start.sh"), []byte("exec own"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "shop.star"), []byte(databases), 0o644))
	r, err := eval.Eval(t.Context(), eval.Options{Path: filepath.Join(dir, "shop.star"), MaxTime: time.Hour})
	require.NoError(t, err)
	var configs []*api.ConfigStatus
	for _, c := range r.Spec.Configs {
		configs = append(configs, &api.ConfigStatus{Stack: "shop", Config: c})
	}
	require.Empty(t, oldScripts(configs))

	for _, c := range r.Spec.Configs {
		c.Digest = "older"
	}
	require.Equal(t, map[string]bool{"shop/pg": true, "shop/maria": true}, oldScripts(configs))
}
