package render

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestBackupState(t *testing.T) {
	for want, s := range map[string]*api.BackupStatus{
		"ok":      {State: api.BackupOK, Last: &api.Backup{Files: 1}},
		"empty":   {State: api.BackupOK, Last: &api.Backup{}},
		"blocked": {State: api.BackupOK, Last: &api.Backup{}, Problem: "its node is down"},
		"late":    {State: api.BackupLate, Last: &api.Backup{}, Problem: "its node is down"},
	} {
		assert.Equal(t, want, BackupState(s))
	}
}
