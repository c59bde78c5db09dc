package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"orch/cmd/e2e"
	"orch/engine/api"
	"orch/engine/simulate"
	"orch/internal/testneed"
	"orch/playbooks/eval"
)

// deployment is an example or a Compose project, with the upgraded cluster to which a release has deployed it.
type deployment struct {
	*fixture
	files string // the folder that write-deployed.sh has made
}

// unpackDeployed returns a folder with a folder for each file that a release was asked to deploy.
func unpackDeployed(t *testing.T, release string) string {
	plain, err := zstd.NewReader(strings.NewReader(e2e.Read(t, "testdata/deployed/"+release+".tar.zst")))
	require.NoError(t, err)
	defer plain.Close()
	dir := t.TempDir()
	untar(t, plain, dir)
	return dir
}

// upgraded serves what a release has stored with this version's API. The node gets Docker, which plans wait for.
func upgraded(t *testing.T, files string) deployment {
	d := deployment{fixtureOfBackup(t, filepath.Join(files, "backup")), files}
	node := proto.CloneOf(d.View().Nodes()[0])
	node.Facts.CommandSet, node.Facts.Runtimes = api.CommandSet, []*api.RuntimeFacts{{Name: api.RuntimeDocker}}
	_, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_PutNode{PutNode: node}})
	require.NoError(t, err)
	d.serve(t)
	return d
}

func (d deployment) playbook(t *testing.T) string {
	return strings.TrimSpace(e2e.Read(t, d.files+"/playbook"))
}

// environment returns the paths and variables that the release had.
func (d deployment) environment(t *testing.T) []string {
	return append(strings.Fields(e2e.Read(t, d.files+"/env")),
		"PWD=/proc/self/cwd", "HOME=/home/user", "ORCH_HOME="+d.path(latest), "ORCH_CONFIG="+d.path("none"))
}

// run runs a command of the real program on the playbook.
func (d deployment) run(t *testing.T, args ...string) (stdout, stderr string) {
	cmd := e2e.Command(t, e2e.Orch(), append(args, d.playbook(t))...)
	cmd.Dir, cmd.Env = d.files, d.environment(t)
	var out, notes bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &notes
	_ = cmd.Run() // callers check the output
	return out.String(), notes.String()
}

// planWith runs `orch plan` with a deployment's run or runInProcess.
func planWith(t *testing.T, run func(*testing.T, ...string) (stdout, stderr string)) (plan *api.Plan, notes string) {
	out, notes := run(t, "plan", "-o", "json")
	var plans []json.RawMessage
	require.NoError(t, json.Unmarshal([]byte(out), &plans), out+notes)
	plan = &api.Plan{}
	require.NoError(t, protojson.Unmarshal(plans[0], plan))
	require.NotZero(t, plan.BaseRelease, "the plan is for another stack")
	return plan, notes
}

func describeChanges(plan *api.Plan) (text string) {
	for _, c := range plan.Changes {
		text += fmt.Sprintf("%s %s %s (%s)\n", c.Action, c.Kind, c.Name, c.Effect)
		for _, f := range c.Fields {
			text += fmt.Sprintf("  %s: %s -> %s\n", f.Path, f.Old, f.New)
		}
	}
	return text
}

// onlyHasNewDefaults reports whether a plan changes nothing but settings whose defaults have changed since a release.
// The changelog lists them, and they replace no task.
func onlyHasNewDefaults(plan *api.Plan) bool {
	for _, c := range plan.Changes {
		isOther := func(f *api.FieldChange) bool { return !newDefaults.MatchString(f.Path) }
		if c.Effect != api.EffectInPlace || slices.ContainsFunc(c.Fields, isOther) {
			return false
		}
	}
	return true
}

var newDefaults = regexp.MustCompile(`^((update|rollback)\.(order|overlap_if_serving)|at_most_one)$`)

func deployedReleases(t *testing.T) (all []string) {
	archives, err := filepath.Glob("testdata/deployed/*.tar.zst")
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(archives), 2, "fixtures are never removed")
	for _, archive := range archives {
		all = append(all, strings.TrimSuffix(filepath.Base(archive), ".tar.zst"))
	}
	return all
}

// laterKeys are the files with an x-orch key that is newer than the release, which ignored it.
var laterKeys = regexp.MustCompile(`^5521930/golden-(storage_backup|storage_pin|templates_verbatim)`)

// correctedRoutes are the files whose routes the release deployed without some of Traefik's guards or settings. Their
// correction must not wait, but it replaces no task.
var correctedRoutes = strings.Fields(`
	5521930/golden-several_variables@released 5521930/golden-traefik@released 5521930/golden-traefik_environment
	5521930/golden-traefik_files 5521930/golden-traefik_options 5521930/golden-traefik_unreadable
	5521930/golden-traefik_v1`)

func TestUnchangedFilesPlanNoChange(t *testing.T) {
	testneed.Time(t)
	for _, release := range deployedReleases(t) {
		dir, refused := unpackDeployed(t, release), "\n"+e2e.Read(t, "testdata/deployed/"+release+".refused")
		folders, err := os.ReadDir(dir)
		require.NoError(t, err)
		for _, folder := range folders {
			if strings.Contains(refused, "\n"+folder.Name()+"\n") {
				require.FileExists(t, filepath.Join(dir, folder.Name(), "refused"))
				continue
			}
			name := release + "/" + folder.Name()
			if laterKeys.MatchString(name) {
				require.Contains(t, e2e.Read(t, filepath.Join(dir, folder.Name(), "shop/compose.yml")), "x-orch-")
				continue
			}
			t.Run(name, func(t *testing.T) {
				plan, _ := planWith(t, upgraded(t, filepath.Join(dir, folder.Name())).runInProcess)
				if slices.Contains(correctedRoutes, name) {
					require.Contains(t, describeChanges(plan), "  routes[")
					require.NotContains(t, describeChanges(plan), "  task.")
				} else if !onlyHasNewDefaults(plan) {
					t.Errorf("the plan has changes:\n%s", describeChanges(plan))
				}
			})
		}
	}
}

// The fixtures have every example and golden, unless testdata/deployed/unreleased lists it.
func TestEveryFileIsDeployed(t *testing.T) {
	t.Parallel()
	unreleased, known := strings.Fields(e2e.Read(t, "testdata/deployed/unreleased")), map[string]bool{}
	for _, release := range deployedReleases(t) {
		folders, err := os.ReadDir(unpackDeployed(t, release))
		require.NoError(t, err)
		for _, folder := range folders {
			known[folder.Name()] = true
		}
	}
	for line := range strings.Lines(e2e.Read(t, "testdata/deployed/sources")) {
		group, pattern, _ := strings.Cut(strings.TrimSpace(line), " ")
		files, err := filepath.Glob(filepath.Join(e2e.Root, pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files, pattern)
		for _, file := range files {
			name := group + "-" + strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
			if !strings.HasSuffix(name, "_test") && !known[name] && !slices.Contains(unreleased, name) {
				t.Errorf("no release has deployed %s: add %s to testdata/deployed/unreleased", file, name)
			}
		}
	}
}

// settle lets simulated agents run the tasks, so that the newest release ends.
func (d deployment) settle(t *testing.T) {
	w := simulate.From(d.View(), time.Now())
	w.Strategy = &eval.Strategies{MaxTime: time.Hour}
	require.NoError(t, w.Advance(5*time.Minute))
	d.state = w.State
}
