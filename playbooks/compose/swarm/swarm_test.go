package swarm_test

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks/compose"
	"orch/playbooks/compose/swarm"
	"orch/playbooks/eval"
)

var rewrite = flag.Bool("rewrite", false, "update the playbooks and steps in testdata")

// TestStacks imports the clusters in testdata. Each archive has cluster.json, and for each stack its playbook, notes
// and the steps of the takeover.
func TestStacks(t *testing.T) {
	all, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(all) == 0 {
		t.Fatal("no clusters in testdata", err)
	}
	for _, file := range all {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var cluster swarm.Cluster
		if err := json.Unmarshal(archive.Files[0].Data, &cluster); err != nil {
			t.Fatal(err)
		}
		got := &txtar.Archive{Comment: archive.Comment, Files: archive.Files[:1:1]}
		add := func(name, text string) {
			got.Files = append(got.Files, txtar.File{Name: name, Data: []byte(text)})
		}
		for _, s := range swarm.Stacks(&cluster) {
			p, err := compose.Import(s.Project, compose.Options{})
			if err != nil {
				t.Errorf("%s: %v", s.Name, err)
				continue
			}
			evaluates(t, p)
			notes := ""
			for _, n := range append(s.Notes, p.Notes...) {
				notes += n.String() + "\n"
			}
			add(s.Name+".star", string(p.Text))
			add(s.Name+" notes", notes)
			add(s.Name+" steps", s.Steps(p, s.Name+".star"))
		}
		if *rewrite {
			if err := os.WriteFile(file, txtar.Format(got), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if diff := cmp.Diff(string(txtar.Format(archive)), string(txtar.Format(got))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", file, diff)
		}
	}
}

// evaluates checks that a playbook is formatted and evaluates.
func evaluates(t *testing.T, p *compose.Playbook) {
	t.Helper()
	text, err := eval.Format("playbook.star", p.Text)
	if err != nil || string(text) != string(p.Text) {
		t.Errorf("%s isn't formatted: %v", p.Name, err)
	}
	b := &api.Bundle{Root: "playbook.star", Files: []*api.BundleFile{{Path: "playbook.star", Content: p.Text}}}
	for path, content := range p.Files {
		b.Files = append(b.Files, &api.BundleFile{Path: path, Content: content})
	}
	if _, err := eval.Eval(t.Context(), eval.Options{Bundle: b, Params: p.Examples()}); err != nil {
		t.Errorf("%v\n%s", err, p.Text)
	}
}

// What a newer Docker adds is named, not lost.
func TestUnknownSettings(t *testing.T) {
	var service map[string]any
	text := `{"ID": "a", "Spec": {"Name": "web", "TaskTemplate": {"ContainerSpec": {"Image": "x", "Shiny": [{}, 1]}}}}`
	if err := json.Unmarshal([]byte(text), &service); err != nil {
		t.Fatal(err)
	}
	notes := swarm.Stacks(&swarm.Cluster{Services: []map[string]any{service}})[0].Notes
	if len(notes) != 1 || !strings.Contains(notes[0].Text, "web: TaskTemplate.ContainerSpec.Shiny is left out") {
		t.Errorf("got %v", notes)
	}
}

func TestPreferenceWithoutLabelName(t *testing.T) {
	const inspected = `{"Services": [{"Spec": {"Name": "web", "TaskTemplate": {
		"Placement": {"Preferences": [{"Spread": {"SpreadDescriptor": "node.labels."}}]}}}}]}`
	var cluster swarm.Cluster
	if err := json.Unmarshal([]byte(inspected), &cluster); err != nil {
		t.Fatal(err)
	}
	if labels := swarm.Stacks(&cluster)[0].Labels; len(labels) > 0 {
		t.Errorf("got the labels %v, want none", labels)
	}
}

func TestVolumesForEachTaskKeepTheStorageOfTheirDriver(t *testing.T) {
	archive, err := txtar.ParseFile("testdata/two_stacks.txtar")
	require.NoError(t, err)
	perTask := strings.Replace(string(archive.Files[0].Data), `"Source": "cache"`, `"Source": "c-{{.Task.Slot}}"`, 1)
	var cluster swarm.Cluster
	require.NoError(t, json.Unmarshal([]byte(perTask), &cluster))
	var playbooks string
	for _, s := range swarm.Stacks(&cluster) {
		p, err := compose.Import(s.Project, compose.Options{})
		require.NoError(t, err)
		evaluates(t, p)
		playbooks += string(p.Text)
	}
	require.Regexp(t, `volume\("c-.*task.slot.*, external = True\)`, playbooks)
}
