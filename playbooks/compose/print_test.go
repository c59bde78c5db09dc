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

func importWithoutPanic(t *testing.T, text string) (playbook *compose.Playbook, err error) {
	file := filepath.Join(string(newDisk(t)), "compose.yml")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	p, err := project.Read(t.Context(), project.Options{Files: []string{file}})
	require.NoError(t, err)
	require.NotPanics(t, func() { playbook, err = compose.Import(p, compose.Options{}) })
	return playbook, err
}

func TestLoggingOptionsWithoutValues(t *testing.T) {
	p, err := importWithoutPanic(t, `services: {web: {image: app, logging: {options: {tag: null}}}}`)
	require.NoError(t, err)
	require.Contains(t, string(p.Text), `log = {"driver": "json-file"}`)
	_, err = eval.Eval(t.Context(), eval.Options{Bundle: bundle(p)})
	require.NoError(t, err)
}

func TestInvalidValueInSidecar(t *testing.T) {
	_, err := importWithoutPanic(t, `services:
  web: {image: app}
  vpn: {image: vpn, network_mode: "service:web", healthcheck: {test: [CMD, ping], interval: soon}}
`)
	require.ErrorContains(t, err, `"soon" is not a duration`)
}
