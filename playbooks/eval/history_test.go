package eval_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/volume/rename"
	"orch/playbooks/eval"
)

const withHistory = `
far = backup("far")
data = volume("data", backup = far)
recorded = history(of = data, spans = ["ls"], replay = ["play"])
log = volume("log", backup = far, history = recorded)
stack("s", services = [
    service("db", image = "x", mounts = [mount(data, "/data")]),
    service("archive", image = "x", mounts = [mount(log, "/log")]),
])
`

func specOfText(t *testing.T, text string) (*api.StackSpec, error) {
	path := filepath.Join(t.TempDir(), "orch.star")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	r, err := eval.Eval(t.Context(), eval.Options{Path: path})
	if err != nil {
		return nil, err
	}
	return r.Spec, nil
}

func TestADeclaredHistory(t *testing.T) {
	for name, want := range map[string]string{`"data"`: "data", `"data-" + task.slot`: "data-1"} {
		s, err := specOfText(t, strings.Replace(withHistory, `"data"`, name, 1))
		require.NoError(t, err)
		commands := spec.DeclaredVolume(s, "log").History
		assert.Equal(t, []string{"ls", "play"}, append(commands.Spans, commands.Replay...))
		assert.Equal(t, []spec.History{{Volume: "log", Of: want, Service: "archive", Commands: commands}},
			spec.Histories(s))
	}
}

func TestAPlaybookMayNameItsOwnVariableHistory(t *testing.T) {
	_, err := specOfText(t, "history = service('history', image = 'x')\nstack('s', services = [history])")
	require.NoError(t, err)
}

func TestInvalidHistories(t *testing.T) {
	const another = `services = [service("b", image = "x", mounts = [mount(%s, "/b")]),`
	const second = `volume("b", backup = far, history = history(%s, spans = ["a"], replay = ["b"]))`
	for _, c := range []struct{ old, new, want string }{
		{`"log", backup = far`, `"log"`, "add backup = backup(...), or leave out history"},
		{`"log", backup = far`, `"log", backup = backup("far", consistency = dump(["a"], ["b"]))`, "needs its files"},
		{`"log", backup = far`, `"log", external = True`, "history: it is external"},
		{`"log",`, `"log-" + task.slot,`, "has one copy"},
		{`"data", backup = far`, `"data"`, "needs its own backup"},
		{`"data", backup = far`, `"data", external = True`, `can't restore volume "data"`},
		{`"data",`, `"data", copies = "per_node",`, "can't record all copies"},
		{`of = data`, `of = "dta"`, `"dta", which no service`},
		{`of = data`, `of = "log"`, "would record itself"},
		{`of = data`, `of = 1`, "a volume or a volume's name"},
		{`["ls"]`, `[]`, "each need a command"},
		{`["ls"]`, `[task.slot]`, "can't contain secrets"},
		{`history = recorded`, `history = data`, "history(of ="},
		{`"archive",`, `"archive", replicas = 2,`, "with one replica"},
		{`"archive",`, `"archive", mode = "global",`, "with one replica"},
		{`"/log")`, `"/log", read_only = True)`, "must write to it, not 0"},
		{`"/log")`, `"/log"), mount(data, "/data", read_only = True)`, "lost together"},
		{`"db",`, `"db", update = rollout(snapshot = [log]),`, "a rollback would shorten it"},
		{`services = [`, fmt.Sprintf(another, "log"), "must write to it, not 2"},
		{`services = [`, fmt.Sprintf(another, fmt.Sprintf(second, "log")), "is a history itself"},
		{`services = [`, fmt.Sprintf(another, fmt.Sprintf(second, "data")), "already has the history"},
	} {
		_, err := specOfText(t, strings.Replace(withHistory, c.old, c.new, 1))
		assert.ErrorContains(t, err, c.want, c.new)
	}
}

// The engine recognizes the archive by what the library puts into its service, so a change of the library could end
// its protection without any other sign.
func TestTheArchiveOfPostgresIsAHistory(t *testing.T) {
	const playbook = `
load("@orch//postgres.star", "postgres")
db = postgres("db", version = %d, instances = %d, backup = backup("far"), archive = %s)
stack("s", services = db.services)
`
	for _, version := range []int{17, 18} {
		for _, instances := range []int{1, 3} {
			s, err := specOfText(t, fmt.Sprintf(playbook, version, instances, "False"))
			require.NoError(t, err)
			assert.Empty(t, spec.Histories(s))

			s, err = specOfText(t, fmt.Sprintf(playbook, version, instances, "True"))
			require.NoError(t, err)
			want := spec.History{Volume: "db-archive", Of: "db-data-1", Service: "db-archive"}
			assert.Equal(t, []spec.History{want}, spec.Histories(s))

			resolveRenames(t, s, map[string]string{"db-data-1": "pg", "db-archive": "wal"})
			assert.Equal(t, []spec.History{{Volume: "wal", Of: "pg", Service: "db-archive"}}, spec.Histories(s))
		}
	}
}

func TestAHistoryFollowsRenames(t *testing.T) {
	for name, first := range map[string]string{`"data"`: "data", `"data-" + task.slot`: "data-1"} {
		s, err := specOfText(t, strings.Replace(withHistory, `"data"`, name, 1))
		require.NoError(t, err)
		resolveRenames(t, s, map[string]string{first: "pg", "log": "wal"})
		require.NoError(t, spec.Validate(s))
		commands := spec.DeclaredVolume(s, "wal").History
		assert.Equal(t, []spec.History{{Volume: "wal", Of: "pg", Service: "archive", Commands: commands}},
			spec.Histories(s))
	}
}

// resolveRenames changes a stack as a cluster does whose volumes had other names first. previous has these by the
// present names.
func resolveRenames(t *testing.T, s *api.StackSpec, previous map[string]string) {
	w := simulate.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "n1"}))
	for _, volume := range []string{"volume(%[2]q)", "volume(%[1]q, renamed_from = %[2]q)"} {
		mounts := ""
		for name, first := range previous {
			mounts += fmt.Sprintf("mount("+volume+", '/%[2]s'), ", name, first)
		}
		earlier, err := specOfText(t, "stack('s', services = [service('db', image = 'x', mounts = ["+mounts+"])])")
		require.NoError(t, err)
		_, err = w.Apply(earlier, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Hour))
	}
	require.NoError(t, rename.Of(w.State.View(), s.Name).Resolve(s))
}
