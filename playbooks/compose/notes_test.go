package compose_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// Each project is written as in featuresFile.
func TestWhatWouldRunWronglyIsImportedButNotDeployed(t *testing.T) {
	for want, source := range map[string]string{
		"can't be mounted as cluster": "volumes: [{type: cluster, source: data, target: /d}]",
		"subpath": "volumes: [{type: volume, source: data, target: /d, volume: {subpath: a}}]\n" +
			"# volumes: {data: }",
		"volumes_from container:db": "volumes_from: ['container:db']",
		"other lists no volumes":    "volumes_from: [other]",
		"run to completion":         "network_mode: service:other\ndeploy: {mode: replicated-job}",
		"backs up nothing":          "# volumes: {data: {x-orch-backup: offsite}}",
		`no mode "global-job"`:      "deploy: {mode: global-job}",
		`"container:vpn"`:           "network_mode: container:vpn",
		"an empty entrypoint":       "entrypoint: []",
	} {
		t.Run(want, func(t *testing.T) {
			dir := projectOf(t, source)
			playbook, refusal := imported(t, dir, "deploy")
			assert.Empty(t, playbook)
			assert.Contains(t, refusal, want)

			playbook, notes := imported(t, dir, "")
			assert.NotEmpty(t, playbook)
			assert.Regexp(t, "to do: .*"+want, notes)
		})
	}
}

func TestAnUnusedVolumeWithoutABackupIsDeployed(t *testing.T) {
	playbook, notes := imported(t, projectOf(t, "# volumes: {a: , b: {x-orch-backup: false}}"), "deploy")
	assert.NotEmpty(t, playbook)
	assert.Empty(t, notes)
}
