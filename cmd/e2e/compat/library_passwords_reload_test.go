package compat

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

// No client is on the database's node, and only web declares its dependency.
const databaseWithDistantClients = `load("@orch//mariadb.star", "mariadb")
password = secret("pw", from_env = "PW", on_change = "file")
db = mariadb("db", "11.8", password = password, constraints = ["node.name == a"])
client = dict(image = "client:1", constraints = ["node.name != a"])
env = {"URL": db.url}
stack("shop", services = db.services + [
    service("web", env = env, depends_on = [db.ready], **client),
    service("worker", env = env, **client),
    service("single", env = env, at_most_one = True, **client),
    service("reader", secrets = [password], **client),
], jobs = [job("migrate", env = env, **client)])
`

var distantClients = []string{"web", "worker", "single", "reader"}

// beginRotation deploys the password "one", cuts the database's node off, and starts a rotation to "two".
func beginRotation(t *testing.T, cutOff func(*passwordCluster)) *passwordCluster {
	c := newPasswordClusterOf(t, databaseWithDistantClients)
	c.world.JobsEnd = true
	require.Equal(t, api.OutcomeSucceeded, c.release(c.deployment("one", "")))
	d, err := c.rotation("pw", "two")
	require.NoError(t, err)
	cutOff(c)
	_, err = c.world.Propose(d.Command("ann"))
	require.NoError(t, err)
	return c
}

// silences has the two states of a node that doesn't answer.
var silences = map[string]func(*passwordCluster){
	"slow": func(c *passwordCluster) { c.world.Disconnect("a") },
	"down": func(c *passwordCluster) { require.NoError(c, c.world.NodeDown("a")) },
}

func (c *passwordCluster) requireClientsHave(password string) {
	c.Helper()
	for _, client := range distantClients {
		require.Equal(c, []string{password}, c.passwords(client), client)
	}
}

func (c *passwordCluster) requireNoRestart() {
	c.Helper()
	tasks := c.world.State.View().TasksOf("shop/db")
	require.Len(c, tasks, 1)
	require.Equal(c, "shop/db.1#1", tasks[0].Id)
}

func TestClientsWaitUntilMariaDBAcceptsTheirPassword(t *testing.T) {
	for name, cutOff := range silences {
		t.Run(name, func(t *testing.T) {
			c := beginRotation(t, cutOff)
			require.NoError(t, c.world.Advance(20*time.Second))
			c.requireClientsHave("one")
			require.Empty(t, state.Latest(c.world.State.View().TasksOf("shop/migrate")).NodeId)
			require.Contains(t, c.world.Show(), `waiting until db accepts the new value of secret "pw"`)

			require.NoError(t, c.world.NodeUp(&api.Node{Id: "a"}))
			require.NoError(t, c.world.Advance(4*time.Minute))
			require.Equal(t, api.OutcomeSucceeded, c.world.State.View().Release("shop", 2).Outcome)
			c.requireClientsHave("two")
			require.Equal(t, []string{"two"}, c.passwords("db"))
			c.requireNoRestart()
		})
	}
}

func TestARotationIsRolledBackIfMariaDBDoesNotAnswer(t *testing.T) {
	for name, cutOff := range silences {
		t.Run(name, func(t *testing.T) {
			c := beginRotation(t, cutOff)
			c.world.Committed = func(state.View, []state.Delta) error {
				c.requireClientsHave("one")
				return nil
			}
			require.NoError(t, c.world.Advance(10*time.Minute))
			require.Equal(t, api.OutcomeRolledBack, c.world.State.View().Release("shop", 2).Outcome)

			// The server may be working, so a client with the old password doesn't wait for it.
			c.world.Committed = nil
			require.True(t, c.world.EndTask("shop/worker.1#1", "exited with code 1"))
			require.NoError(t, c.world.Advance(time.Minute))
			c.requireClientsHave("one")

			require.NoError(t, c.world.NodeUp(&api.Node{Id: "a"}))
			require.NoError(t, c.world.Advance(time.Minute))
			require.Equal(t, []string{"one"}, c.passwords("db"))
			c.requireNoRestart()
		})
	}
}
