package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"
	"golang.org/x/tools/txtar"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

//orch:covers agent/runtime/docker playbooks/compose cmd/e2e/hosts/testdata/compose*

// TestComposeRunsAlike runs the projects in testdata/compose with Compose 2 and with orch, first on one machine
// and then on a cluster, and compares what probes see in their containers.
//
// The comment of each archive is a script for the functions of testdata/compose/lib.sh, which prints lines NAME: VALUE.
// Its file "sees" has what they are under Compose, so that a broken probe can't pass. Its file "notes" has lines
// NAME: REGEXP. A value may only differ under orch if orch prints something that matches. For the file
// "differences", see compareContainers.
func TestComposeRunsAlike(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "busybox", "apt-get", "dpkg-deb")
	w := newHosts(t, testhosts.Options{Docker: true})
	peer, first, second := w.Hosts[0], w.Hosts[1], w.Hosts[2]
	e2e.Must(t, e2e.Command(t, "testdata/compose2.sh", w.Dir+"/docker-compose").Run())
	lib, err := filepath.Abs("testdata/compose/lib.sh")
	e2e.Must(t, err)
	e2e.Must(t, os.WriteFile(filepath.Join(w.Dir, "lib.sh"), []byte(e2e.Read(t, lib)), 0o644))
	if out, err := e2e.On(t, peer, "sh", "-ec", `. "$0/lib.sh"; make_image "$0/busybox.tar"`, w.Dir).
		CombinedOutput(); err != nil {
		t.Fatalf("cannot create the image: %v\n%s", err, out)
	}
	for _, h := range w.Hosts {
		e2e.Must(t, e2e.On(t, h, "sh", "-ec", `. "$0/lib.sh"; prepare_host "$0/busybox.tar"`, w.Dir).Run())
	}
	w.parts(
		part{"compose", func(w *world) { w.runShapes(peer, "compose") }},
		part{"machine", func(w *world) {
			w.Orch(first, "cluster", "init", "--advertise", first.Addr)
			w.runShapes(first, "machine")
		}},
		part{"cluster", func(w *world) {
			token := strings.TrimSpace(w.Orch(first, "cluster", "token", "-q", "worker"))
			w.Orch(second, "join", "--token", token, "--advertise", second.Addr, first.Addr)
			w.runShapes(first, "cluster")
		}},
	)
}

// runShapes runs all archives on a host. mode is "compose", "machine" or "cluster".
func (w *world) runShapes(h *testhosts.Host, mode string) {
	files, err := filepath.Glob("testdata/compose/*.txtar")
	if err != nil || len(files) == 0 {
		w.Fatal("no projects in testdata/compose", err)
	}
	var all errgroup.Group
	all.SetLimit(5) // they mostly wait; t.Parallel would run only one for each core
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txtar")
		all.Go(func() error {
			w.Run(name, func(t *testing.T) { w.on(t).runShape(h, mode, name, file) })
			return nil
		})
	}
	e2e.Must(w.T, all.Wait())
}

func (w *world) runShape(h *testhosts.Host, mode, name, file string) {
	archive, err := txtar.ParseFile(file)
	e2e.Must(w.T, err)
	dir := filepath.Join(w.Dir, mode, name, name+mode) // stacks and their volumes get new names in each mode
	for _, f := range archive.Files {
		path := filepath.Join(dir, f.Name)
		e2e.Must(w.T, os.MkdirAll(filepath.Dir(path), 0o755))
		e2e.Must(w.T, os.WriteFile(path, f.Data, 0o644))
	}
	log := filepath.Join(filepath.Dir(dir), "log")
	cmd := e2e.On(w.T, h, "sh", "-ec", `. "$0/lib.sh"; cd "$1"; `+string(archive.Comment), w.Dir, dir)
	cmd.Env = append(cmd.Env, "MODE="+mode, "LOG="+log, "ADDRESS="+h.Addr, "ORCH="+w.Program(),
		"ORCH_HOME=/var/lib/orch", "ORCH_CONTEXT=local", "COMPOSE="+w.Dir+"/docker-compose")
	out, err := cmd.Output()
	printed, _ := os.ReadFile(log) // a script may fail before it writes any
	if err != nil {
		w.Fatalf("the script failed: %v\n%s\n%s", err, out, printed)
	}
	sees, notes := namedLines(e2e.Read(w.T, dir+"/sees")), map[string]string{}
	if text, err := os.ReadFile(dir + "/notes"); err == nil && mode != "compose" {
		notes = namedLines(string(text))
	}
	var problems []string
	saw := namedLines(string(out))
	for probe, want := range sees {
		got, note := saw[probe], notes[probe]
		if got != want && (note == "" || !regexp.MustCompile(note).Match(printed)) {
			problems = append(problems, fmt.Sprintf("%s: got %q, but Compose has %q", probe, got, want))
		}
	}
	if len(problems) > 0 || len(saw) != len(sees) {
		w.Errorf("%s\nThe probes saw:\n%s\nThe commands printed:\n%s", strings.Join(problems, "\n"), out, printed)
	}
	if mode != "compose" {
		w.compareContainers(filepath.Join(w.Dir, "compose", name, name+"compose"), dir, string(printed))
	}
}

// namedLines reads lines NAME: VALUE.
func namedLines(text string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		all[name] = strings.TrimSpace(value)
	}
	return all
}
