package compose_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

func TestCDIDevicesKeepTheirNames(t *testing.T) {
	file := filepath.Join(t.TempDir(), "compose.yml")
	require.NoError(t, os.WriteFile(file, []byte(`
name: shop
services:
  web:
    image: app
    devices:
      - nvidia.com/gpu=all
      - nvidia.com/gpu=0:1
      - {source: nvidia.com/gpu=2, target: nvidia.com/gpu=2, permissions: rw}
`), 0o644))
	p, err := project.Read(t.Context(), project.Options{Files: []string{file}})
	require.NoError(t, err)
	playbook, err := compose.Import(p, compose.Options{Deploy: true})
	require.NoError(t, err)
	r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(playbook)})
	require.NoError(t, err)
	require.Equal(t, []string{"nvidia.com/gpu=all", "nvidia.com/gpu=0:1", "nvidia.com/gpu=2"},
		r.Spec.Services[0].Task.Devices)
}
