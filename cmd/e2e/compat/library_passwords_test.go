package compat

import (
	"encoding/hex"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/reconcile"
	"orch/engine/dispatch"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/playbooks/eval"
)

// The service late has no password, and is updated after all clients. worker has forgotten its dependency.
const databaseWithClients = `load("@orch//mariadb.star", "mariadb")
load("@orch//postgres.star", "postgres")
db = CALL
env = {"URL": db.url}
web = service("web", image = "web:1", replicas = 2, env = env, depends_on = [db.ready])
worker = service("worker", image = "worker:1", env = env)
report = job("report", image = "report:1", env = env, on_demand = True)
late = service("late", image = param("late", default = "late:1"), depends_on = [ready(web)])
stack("shop", services = db.services + [web, worker, late], jobs = [report])
`

const mariaDBCall = `mariadb("db", "11.8", password = secret("pw", from_env = "PW"))`

// passwordCluster simulates databaseWithClients, whose first password is "one".
type passwordCluster struct {
	*testing.T
	world  *simulate.World
	drafts *draft.Builder
	bundle *api.Bundle
}

func newPasswordCluster(t *testing.T, call string) *passwordCluster {
	return newPasswordClusterOf(t, strings.Replace(databaseWithClients, "CALL", call, 1))
}

func newPasswordClusterOf(t *testing.T, playbook string) *passwordCluster {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.star")
	require.NoError(t, os.WriteFile(path, []byte(playbook), 0o600))
	result, err := eval.Eval(t.Context(), eval.Options{Path: path, MaxTime: time.Hour})
	require.NoError(t, err)
	c := &passwordCluster{T: t, bundle: result.Bundle}
	c.world, c.drafts = newDatabaseCluster(t)
	require.NoError(t, c.world.AddTarget("offsite", time.Hour))
	return c
}

func (c *passwordCluster) deployment(password, params string, refresh ...string) *draft.Draft {
	d, err := c.drafts.FromPlaybook(c.Context(), &api.ApplyRequest{
		Bundle: c.bundle, ParamsJson: params, Refresh: refresh,
		Secrets: []*api.GivenSecret{{Name: "pw", Value: []byte(password)}},
	})
	require.NoError(c, err)
	return d
}

// rotation returns the draft of a rotation, and its refusal.
func (c *passwordCluster) rotation(secret, password string) (*draft.Draft, error) {
	value, err := c.drafts.Seal("shop", secret, []byte(password))
	require.NoError(c, err)
	d, err := c.drafts.Rotate(c.Context(), "shop", value)
	require.NoError(c, err)
	return d, c.drafts.CheckRotation(c.Context(), []string{"shop"}, value, nil)
}

// release commits a draft, and returns the release's outcome after some minutes.
func (c *passwordCluster) release(d *draft.Draft) string {
	_, err := c.world.Propose(d.Command("ann"))
	require.NoError(c, err)
	require.NoError(c, c.world.Advance(4*time.Minute))
	v := c.world.State.View()
	return v.Release("shop", v.Stack("shop").Release).Outcome
}

func (c *passwordCluster) rotate(password string) string {
	d, err := c.rotation("pw", password)
	require.NoError(c, err)
	require.Empty(c, d.Warnings)
	return c.release(d)
}

// passwords returns the values that the running tasks of a service are sent.
func (c *passwordCluster) passwords(service string) []string {
	v := c.world.State.View()
	found := map[string]bool{}
	for _, t := range v.TasksOf("shop/" + service) {
		if !state.Live(t) || t.Status.GetStartedAt() == nil {
			continue
		}
		as := dispatch.Assignment(v, c.drafts.Key.Open, t)
		if value, isClient := as.SecretValues["pw"]; isClient {
			found[value] = true
		}
		for _, f := range as.Files {
			if f.Secret {
				found[string(f.Content)] = true
			}
			for line := range strings.Lines(string(f.Content)) {
				other, isListed := strings.CutPrefix(line, "/run/secrets/pw ")
				if isListed && f.Path == reconcile.OtherPasswordsFile {
					value, err := hex.DecodeString(strings.TrimSpace(other))
					require.NoError(c, err)
					found[string(value)] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// forbidLockouts fails the test if the database ever runs without the password of a task of web, or a further one.
func (c *passwordCluster) forbidLockouts(further ...string) {
	c.world.Committed = func(state.View, []state.Delta) error {
		if accepted := c.passwords("db"); len(accepted) > 0 {
			require.Subset(c, accepted, append(c.passwords("web"), further...))
		}
		return nil
	}
}

func TestMariaDBAcceptsOldPasswordsWhileClientsNeedThem(t *testing.T) {
	c := newPasswordCluster(t, mariaDBCall)
	c.release(c.deployment("one", ""))
	c.forbidLockouts()

	require.Equal(t, api.OutcomeSucceeded, c.rotate("two"))
	require.Equal(t, []string{"two"}, c.passwords("db"))
	require.Empty(t, c.deployment("two", "").Changes)

	// The release fails when no task has the old password any more, and web goes back before db. A server needs some
	// seconds to apply a password, so it must not drop that one meanwhile.
	c.forbidLockouts("two")
	c.world.Break("late:2", "exited with code 1", -time.Second, -1)
	require.Equal(t, api.OutcomeRolledBack, c.release(c.deployment("three", `{"late": "late:2"}`)))
	require.Equal(t, []string{"two"}, c.passwords("db"))

	c.forbidLockouts()
	c.drafts.RollbackSecrets = draft.AllSecrets
	back, err := c.drafts.Rollback(t.Context(), "shop", 1)
	require.NoError(t, err)
	require.Empty(t, back.Lockouts)
	require.Equal(t, api.OutcomeSucceeded, c.release(back))
	require.Equal(t, []string{"one"}, c.passwords("db"))

	// An old task outlasts two rotations.
	lingering := "shop/web.2"
	c.world.Hold(lingering, api.TaskState_TASK_STATE_STOPPED)
	c.rotate("four")
	c.rotate("five")
	require.Subset(t, c.passwords("db"), []string{"one", "five"})
	c.world.EndHold(lingering)
	require.NoError(t, c.world.Advance(4*time.Minute))
	require.Equal(t, []string{"five"}, c.passwords("db"))
	c.requireNoRestart()

	require.NoError(t, c.world.SetStack("shop", api.StackStop))
	require.NoError(t, c.world.Advance(time.Minute))
	c.rotate("six")
	require.NoError(t, c.world.SetStack("shop", api.StackStart))
	require.NoError(t, c.world.Advance(4*time.Minute))
	require.Equal(t, []string{"six"}, c.passwords("db"))
}

func TestMariaDBOfAnEarlierReleaseNeedsItsNewScriptsForARotation(t *testing.T) {
	c := newPasswordCluster(t, mariaDBCall)
	current := c.bundle
	isNew := func(f *api.BundleFile) bool {
		return strings.Contains(f.Path, "passwords") || strings.HasSuffix(f.Path, "/also-accepted") ||
			strings.HasSuffix(f.Path, "/reload.sh")
	}
	c.bundle = &api.Bundle{Root: current.Root, Files: slices.DeleteFunc(slices.Clone(current.Files), isNew)}
	c.bundle.Hash = eval.BundleHash(c.bundle)
	c.release(c.deployment("one", ""))
	earlier := c.bundle
	c.bundle = current
	require.Empty(t, c.deployment("one", "").Changes)

	_, err := c.rotation("pw", "two")
	require.ErrorContains(t, err, "--refresh db")
	require.Empty(t, c.deployment("two", "").Lockouts, "a deployment brings the scripts")

	c.release(c.deployment("one", "", "db"))
	c.forbidLockouts()
	require.Equal(t, api.OutcomeSucceeded, c.rotate("two"))
	require.Equal(t, "shop/db.1#2", state.Latest(c.world.State.View().TasksOf("shop/db")).Id, "only for the scripts")

	c.bundle = earlier
	require.Empty(t, c.deployment("two", "").Changes, "an older command doesn't take the reloads back")
}

// An earlier engine may have deployed the current library, whose server then restarts for a new password.
func TestMariaDBKeepsRunningUntilItIsRefreshedForReloads(t *testing.T) {
	c := newPasswordCluster(t, mariaDBCall)
	d := c.deployment("one", "")
	spec.Find(d.Release.Spec.Services, "db").Task.Secrets[0].OnChange = ""
	c.release(d)
	require.Empty(t, c.deployment("one", "").Changes)
	require.NotEmpty(t, c.deployment("one", "", "db").Changes)

	c.forbidLockouts()
	require.Equal(t, api.OutcomeSucceeded, c.rotate("two"))
	require.Equal(t, []string{"two"}, c.passwords("db"))
}

func TestARotationThatLocksTheClientsOfPostgresOutIsRefused(t *testing.T) {
	for _, instances := range []string{"1", "3"} {
		t.Run(instances, func(t *testing.T) {
			c := newPasswordCluster(t, `postgres("db", 17, instances = `+instances+`, databases = ["wiki"], `+
				`backup = backup("offsite"), archive = True, password = secret("pw", from_env = "PW"))`)
			c.release(c.deployment("one", ""))

			d, err := c.rotation("pw", "two")
			require.ErrorContains(t, err, "the old tasks of web and worker can't log in")
			require.ErrorContains(t, err, "--accept lockout")
			require.Len(t, d.Warnings, 1)
			require.Len(t, c.deployment("two", "").Lockouts, 1)
			require.Empty(t, c.deployment("one", `{"late": "late:2"}`).Lockouts)
			_, err = c.rotation("db-wiki-password", "two")
			require.NoError(t, err, "it has no clients")

			require.NoError(t, c.world.SetStack("shop", api.StackStop))
			require.NoError(t, c.world.Advance(4*time.Minute))
			require.Equal(t, api.OutcomeSucceeded, c.rotate("two"))
		})
	}
}
