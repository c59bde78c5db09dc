package compose_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

func TestAWriterStopsFirstWhateverItsFileSays(t *testing.T) {
	const start, stop = api.OrderStartFirst, api.OrderStopFirst
	d := newDisk(t, "site/index.html")
	deploy := func(t *testing.T, keys, others string, target compose.Target) *api.ServiceSpec {
		text := "volumes: {data: }\nservices:\n  web: {image: x, " + keys + "}\n" + others
		file := filepath.Join(string(d), "compose.yml")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		read, err := project.Read(t.Context(), project.Options{Files: []string{file}, Run: true})
		require.NoError(t, err)
		p, err := compose.Import(read, compose.Options{Deploy: true, Target: target})
		require.NoError(t, err)
		b := bundle(p)
		places := []byte(strings.Join(p.Places(), "\n"))
		b.Files = append(b.Files, &api.BundleFile{Path: b.Root + eval.PlacesFile, Content: places})
		r, err := eval.Eval(t.Context(), eval.Options{Bundle: b})
		require.NoError(t, err)
		assert.Empty(t, r.Warnings)
		return spec.Find(r.Spec.Services, "web")
	}
	const order = ", deploy: {update_config: {order: start-first}, rollback_config: {order: start-first}}"
	for _, c := range []struct{ keys, others, here, elsewhere string }{
		{"volumes: [data:/d]", "", stop, stop},
		{"volumes: [/d]", "", stop, stop},
		{"volumes: [/srv/d:/d]", "", stop, stop},
		{"volumes: [./site:/app, data:/d]", "", stop, stop},
		{"volumes_from: [db]", "  db: {image: x, volumes: [data:/d]}", stop, stop},
		{"init: true", "  side: {image: x, network_mode: 'service:web', volumes: [data:/d]}", stop, stop},
		{"volumes: [./missing:/d]", "", stop, stop},
		{"volumes: [./site:/app]", "", stop, start}, // here, the folder may have any data
		{"volumes: [./site/index.html:/index.html]", "", stop, start},
		{"volumes: ['data:/d:ro', /run/docker.sock:/s], tmpfs: [/tmp]", "", start, start},
	} {
		t.Run(c.keys, func(t *testing.T) {
			for target, want := range map[*compose.Target]string{{Local: true}: c.here, {}: c.elsewhere} {
				web := deploy(t, c.keys+order, c.others, *target)
				assert.Equal(t, want, web.Update.Order, "local: %v", target.Local)
				assert.Equal(t, want, web.Rollback.Order, "local: %v", target.Local)
			}
		})
	}

	// The order isn't part of a task's version, so correcting it restarts no task.
	with := deploy(t, "volumes: [data:/d]"+order, "", compose.Target{})
	without := deploy(t, "volumes: [data:/d]", "", compose.Target{})
	assert.Equal(t, spec.Version(without.Task), spec.Version(with.Task))

	// An imported playbook is an ordinary one, so it must not overlap even on a folder of the project.
	playbook, _ := imported(t, projectOf(t, "volumes: [.:/app]\ndeploy: {update_config: {order: start-first}}"), "")
	assert.Contains(t, playbook, `order = "stop-first"`)
}

// The exception only holds if both the order and the mount come from the Compose file.
func TestAPlaybookDoesNotInheritTheExceptionForProjectFolders(t *testing.T) {
	d := newDisk(t, "site/index.html")
	file := filepath.Join(string(d), "compose.yml")
	const text = `
volumes: {data: }
services:
  web: {image: x, volumes: [./site:/app], deploy: {update_config: {order: start-first}}}
  db: {image: x, volumes: [data:/d]}
`
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	read, err := project.Read(t.Context(), project.Options{Files: []string{file}})
	require.NoError(t, err)
	p, err := compose.Import(read, compose.Options{Deploy: true, Module: true})
	require.NoError(t, err)
	for service, isRefused := range map[string]bool{
		`web`:                                    false,
		`web.with_(env = {"A": "b"})`:            false,
		`web.with_(mounts = [mount("v", "/v")])`: true,
		`db.with_(update = rollout(order = "start-first"))`: true,
	} {
		b := bundle(p)
		b.Files[0].Path = "compose.yml.composed.star"
		root := `stack("s", services = [compose("compose.yml").` + service + `])`
		b.Files = append(b.Files, &api.BundleFile{Path: b.Root, Content: []byte(root)})
		_, err := eval.Eval(t.Context(), eval.Options{Bundle: b})
		if isRefused {
			assert.ErrorContains(t, err, "shared = True", service)
		} else {
			assert.NoError(t, err, service)
		}
	}
}
