package compose_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks/compose"
)

func TestTemplateAfterAVariableNamesAVolumeForEachTask(t *testing.T) {
	got := newDisk(t).run(t, compose.Target{}, `a: "${X:-x}-{{.Task.Slot}}:/d"`)
	require.Equal(t, "volume x-"+api.TaskPlaceholder("slot"), got.at["a:/d"])
}

func TestTemplateInTheNameOfAnExternalVolume(t *testing.T) {
	const name = `name: "${X:-x}-{{.Task.Slot}}"`
	d := newDisk(t)

	external := d.run(t, compose.Target{}, "a: data:/d", "volumes: {data: {external: true, "+name+"}}")
	require.Equal(t, "volume x-"+api.TaskPlaceholder("slot"), external.at["a:/d"])
	require.NotContains(t, external.notes, "template")
}
