package problem

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestDoctorReportsBackups(t *testing.T) {
	p := healthy()
	p.Backups = []*api.BackupStatus{
		{Subject: api.ClusterSubject, Target: "offsite", State: api.BackupFailing, Problem: "full", Advice: "x"},
		{Subject: "shop/a", State: api.BackupPending, Problem: "no task has been ready"},
		{Subject: "shop/b", State: api.BackupOK, Problem: "its stack is stopped"},
		{Subject: "shop/c", State: api.BackupOff},
		{Subject: "shop/d", Copy: "n2", State: api.BackupLate, Problem: "old", Advice: "y"},
		{Subject: "shop/e", State: api.BackupRefuted, Problem: "bad", Advice: "z"},
	}
	var got [][3]string
	for _, f := range p.Examine() {
		got = append(got, [3]string{f.About, f.Problem, f.Advice})
	}
	require.Equal(t, [][3]string{
		{"backup of the cluster's state to offsite", "full", "x"},
		{"backup of shop/d (n2)", "old", "y"},
		{"backup of shop/e", "bad", "z"},
	}, got)
}
