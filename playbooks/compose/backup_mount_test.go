package compose_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/playbooks/compose"
)

func backedUp(source, target string) string {
	return "{type: bind, source: " + source + ", target: /data, x-orch-backup: " + target + "}"
}

func TestTheVolumeOfAFolderHasBackups(t *testing.T) {
	for _, isLocal := range []bool{false, true} {
		d := newDisk(t)
		got := d.run(t, compose.Target{Local: isLocal}, "a: ./db-data:/x:ro", "db: "+backedUp("./db-data", "offsite"))
		require.Equal(t, "volume db-data", got.at["db:/data"])
		require.Equal(t, "volume db-data ro", got.at["a:/x"])
		require.Equal(t, "offsite", got.stack.Volumes[0].Backup.GetTarget())
	}
}

func TestADeployedFolderKeepsItsVolumeWhenItGetsBackups(t *testing.T) {
	d := newDisk(t)
	before := d.run(t, compose.Target{}, "db: ./db-data:/data")
	after := d.run(t, compose.Target{Stack: before.stack}, "db: "+backedUp("./db-data", "offsite"))
	require.Equal(t, before.at, after.at)
	require.Equal(t, "offsite", after.stack.Volumes[0].Backup.GetTarget())
}

func TestAnAnonymousVolumeHasBackups(t *testing.T) {
	got := newDisk(t).run(t, compose.Target{}, "db: {type: volume, target: /data, x-orch-backup: offsite}")
	require.Equal(t, "offsite", got.stack.Volumes[0].Backup.GetTarget())
}

func TestABackupOfAMountNeverStartsItsServiceEmpty(t *testing.T) {
	const advice = "`(set -o pipefail; tar -C ./db-data -c . | orch volume import shop/db-data --node NODE --yes) " +
		"&& orch stack start shop`"
	local := compose.Target{Local: true}
	_, err := newDisk(t, "db-data/PG_VERSION").try(t, local, "db: "+backedUp("./db-data", "offsite"))
	require.ErrorContains(t, err, advice)

	d := newDisk(t)
	local.Stack = d.run(t, local, "db: ./db-data:/data").stack
	_, err = d.try(t, local, "db: "+backedUp("./db-data", "offsite"))
	require.ErrorContains(t, err, advice)
}

func TestABackupKeyThatHasNoEffectIsReported(t *testing.T) {
	for want, lines := range map[string][]string{
		"/srv/data is a folder of the node": {"db: " + backedUp("/srv/data", "offsite")},
		"keep only one of them":             {"a: " + backedUp("./data", "one"), "b: " + backedUp("./data", "two")},
		"has no data to back up":            {"db: {type: tmpfs, target: /data, x-orch-backup: offsite}"},
		"the definition of the volume data": {
			"db: {type: volume, source: data, target: /data, x-orch-backup: offsite}", "volumes: {data: {}}",
		},
	} {
		_, err := newDisk(t).try(t, compose.Target{}, lines...)
		require.ErrorContains(t, err, want)
	}
}
