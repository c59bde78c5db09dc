package compat

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestThreeInstancesOfPostgresGetDumpsByDefault(t *testing.T) {
	c := newPasswordCluster(t, `postgres("db", 17, instances = 3, password = secret("pw", from_env = "PW"))`)
	d := c.deployment("one", "")
	require.Equal(t, api.OutcomeSucceeded, c.release(d))
	require.Empty(t, c.deployment("one", "").Changes)
	require.NoError(t, c.world.Advance(25*time.Hour))

	v := c.world.State.View()
	require.NotEmpty(t, v.BackupsOf("shop/db-data-1"))
	require.Empty(t, v.BackupsOf("shop/db-etcd-1"))

	// But for the scripts, which the engine fills in, it has the commands of a declared backup.
	const call = `postgres("db", 17, instances = 3, backup = backup("offsite"))`
	declared := evaluateDatabase(t, call).Spec.Volumes[0].Backup
	got := d.Release.Spec.Volumes[0].Backup
	declared.Dump[2], declared.Restore[2] = spec.PostgresDumpScript, spec.PostgresLoadScript
	require.Equal(t, declared.Dump, got.Dump)
	require.Equal(t, declared.Restore, got.Restore)
}
