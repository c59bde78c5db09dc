package clusterapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/spec"
)

func TestAStackWithoutBackupsIsAdvisedInItsOwnLanguage(t *testing.T) {
	for want, labels := range map[string]map[string]string{
		"`backup = backup(TARGET)`": nil,
		"`x-orch-backup: TARGET`":   {spec.ComposeLabel: "s"},
	} {
		d := newDesk(t)
		d.declare(api.PullNever, "db:1")
		d.stack.Labels = labels
		d.apply(&api.ApplyRequest{})
		request := &api.RunBackupRequest{Subject: "s", Kind: api.RunBackup}
		_, _, err := backup.Request(d.View(), request, "ann", time.Time{})
		require.ErrorContains(t, err, want)
	}
}
