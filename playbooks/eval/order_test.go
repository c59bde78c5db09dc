package eval

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// TestOrderOfExclusiveTasks: if a task uses something exclusively, an update stops the
// old task first, unless it is declared as shared.
func TestOrderOfExclusiveTasks(t *testing.T) {
	for args, want := range map[string]string{
		`mounts = [mount("data", "/data")]`:                                      "stop-first",
		`mounts = [mount("data", "/data", read_only = True)]`:                    "start-first",
		`mounts = [mount(volume("data", shared = True), "/data")]`:               "start-first",
		`mounts = [bind("/srv", "/srv")]`:                                        "stop-first",
		`mounts = [bind("/srv", "/srv", read_only = True)]`:                      "start-first",
		`mounts = [bind("/srv", "/srv", shared = True)]`:                         "start-first",
		`mounts = [bind("/var/run/docker.sock", "/s"), bind("/sys/fs", "/sys")]`: "start-first",
		`at_most_one = True`:                                                     "stop-first",
		`mounts = [tmpfs("/tmp")]`:                                               "start-first",
		`devices = ["/dev/ttyUSB0:/dev/tty0:rw"]`:                                "stop-first",
		`devices = ["/dev/dri/card0", "/dev/fuse"]`:                              "start-first",
		`mounts = [mount("data", "/data")], update = rollout(parallelism = 2)`:   "stop-first",
		`devices = ["/dev/snd"], update = rollout(order = "start-first")`:        "start-first",
	} {
		r, err := evalText(t, "stack('s', services = [service('db', image = 'db:1', ports = [1], "+args+")])", nil)
		if err != nil {
			t.Errorf("%s: %v", args, err)
			continue
		}
		if got := r.Spec.Services[0].Update.Order; got != want || len(r.Warnings) > 0 {
			t.Errorf("%s: %s, want %s; warnings %v", args, got, want, r.Warnings)
		}
	}
}

func TestTwoVersionsOnlyWriteToWhatIsShared(t *testing.T) {
	const update, rollback = `update = rollout(order = "start-first")`, `rollback = rollout(order = "start-first")`
	for args, isRefused := range map[string]bool{
		`mount("data", "/d")], ` + update:                        true,
		`mount("data", "/d")], ` + rollback:                      true,
		`bind("/srv", "/d")], ` + update:                         true,
		`mount(volume("data", shared = True), "/d")], ` + update: false,
		`bind("/srv", "/d", shared = True)], ` + update:          false,
		`mount("data", "/d", read_only = True)], ` + update:      false,
	} {
		_, err := evalText(t, "stack('s', services = [service('db', image = 'db:1', mounts = ["+args+")])", nil)
		if isRefused {
			assert.ErrorContains(t, err, "shared = True", args)
		} else {
			assert.NoError(t, err, args)
		}
	}
}

func TestTheStrategyOfAStoredReleaseWithTwoWritersStillRuns(t *testing.T) {
	f := newFake(1, &api.RolloutPolicy{Strategy: "s.star:f"})
	f.q.Bundle = bundleOf("s.star", map[string]string{"s.star": `
def f(r):
    return r.succeed()
stack("app", services = [service("web", image = "x", mounts = [mount("data", "/d")],
    update = rollout(strategy = f, order = "start-first"))])
`})
	op, err := (&Strategies{}).Next(f.q)
	require.NoError(t, err)
	assert.Equal(t, api.OpSucceed, op.Kind)
}

// TestWindowShorterThanDelays: a limit on restarts that can't be reached is a warning.
func TestWindowShorterThanDelays(t *testing.T) {
	for args, warned := range map[string]bool{
		`delay = "4s", max_delay = "4s", max_attempts = 2, window = "2s"`: true,
		`delay = "1s", max_attempts = 5, window = "5s"`:                   true,
		`delay = "1s", max_attempts = 5, window = "1m"`:                   false,
		`delay = "1s", window = "1s"`:                                     false,
		`max_attempts = 5`:                                                false,
	} {
		text := "stack('s', services = [service('db', image = 'db:1', restart = restart(" + args + "))])"
		r, err := evalText(t, text, nil)
		if err != nil {
			t.Fatal(err)
		}
		if warned != (len(r.Warnings) == 1 && strings.Contains(r.Warnings[0].Message, "is never reached")) {
			t.Errorf("%s: %v", args, r.Warnings)
		}
	}
}

// TestSmallSubnet: a subnet with fewer addresses than are needed is a warning.
func TestSmallSubnet(t *testing.T) {
	for replicas, warned := range map[string]bool{"4": false, "5": true} {
		r, err := evalText(t, `net = network("n", subnet = "10.1.0.0/29")
stack("s", services = [service("web", image = "web:1", networks = [net], replicas = `+replicas+`)])`, nil)
		if err != nil {
			t.Fatal(err)
		}
		if warned != (len(r.Warnings) == 1 && r.Warnings[0].Line == 1 &&
			strings.Contains(r.Warnings[0].Message, "has 5 addresses")) {
			t.Errorf("%s replicas: %v", replicas, r.Warnings)
		}
	}
}
