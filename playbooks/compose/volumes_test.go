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

func TestTemplateInTheNameOfAVolume(t *testing.T) {
	const name = `name: "${X:-x}-{{.Task.Slot}}"`
	d := newDisk(t)

	external := d.run(t, compose.Target{}, "a: data:/d", "volumes: {data: {external: true, "+name+"}}")
	require.Equal(t, "volume x-"+api.TaskPlaceholder("slot"), external.at["a:/d"])
	require.NotContains(t, external.notes, "template")

	own := d.run(t, compose.Target{}, "a: data:/d", "volumes: {data: {"+name+"}}")
	require.Equal(t, "volume data-"+api.TaskPlaceholder("slot"), own.at["a:/d"])
	require.NotContains(t, own.notes, "has no effect")

	own = d.run(t, compose.Target{Volumes: map[string][]string{"data": {"a"}}}, "a: data:/d",
		"volumes: {data: {"+name+"}}")
	require.Equal(t, "volume data", own.at["a:/d"])
	require.Contains(t, own.notes, "the template in the name of the volume data has no effect")
}
