package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

const day = 24 * time.Hour

// addLaptop saves the context of an admin, and returns the doctor that uses it.
func (f *fleet) addLaptop(at string) e2e.Doctor {
	f.Helper()
	f.on(at, "operator", "add", "ann", "--role", "admin")
	f.on("laptop", "context", "import", "prod", "ann.orch-context.json")
	return e2e.Doctor{T: f.T, Command: func(args ...string) *e2e.Cmd {
		return f.command("laptop", append(args, "--context", "prod")...)
	}}
}

// hasCertificates waits until all nodes have certificates that were issued by a clock that is this far ahead.
func (f *fleet) hasCertificates(at string, ahead time.Duration) {
	f.Helper()
	f.eventually("the certificates are renewed", func() bool {
		var nodes []struct {
			Facts struct {
				Until time.Time `json:"certificate_until"`
			}
		}
		out, _ := f.command(at, "node", "ls", "-o", "json").Output()
		isRenewed := json.Unmarshal(out, &nodes) == nil
		for _, n := range nodes {
			isRenewed = isRenewed && (time.Until(n.Facts.Until)-ahead-7*day).Abs() < time.Hour
		}
		return isRenewed
	})
}

// All hosts are off for 8 days, then for 400. Finally, their clocks are two hours before the cluster's creation.
func TestClusterComesBackAfterAPause(t *testing.T) {
	for _, engines := range [][]string{{"n1"}, {"n1", "n2", "n3"}} {
		t.Run(fmt.Sprint(len(engines)), func(t *testing.T) {
			f := newFleet(t)
			clock := e2e.NewClock(t)
			if len(engines) == 1 {
				f.init("n1")
			} else {
				f.three()
			}
			f.join("w1", "n1", f.token("n1", "worker"))
			all := append([]string{"w1"}, engines...)
			laptop := f.addLaptop("n1")
			for round, ahead := range []time.Duration{8 * day, 408 * day, -2 * time.Hour} {
				for _, name := range all {
					f.kill(name)
				}
				f.program = clock.Program(ahead)
				for _, name := range all {
					f.start(name)
				}
				f.hasCertificates("n1", ahead)
				f.up("n1", all...)
				f.deploy("n1", round+1)
				laptop.Healed()
			}
		})
	}
}

// After 400 days, locked engines come back one by one. So does one that was removed while it was off.
func TestEnginesComeBackOneByOne(t *testing.T) {
	f := newFleet(t)
	later := e2e.NewClock(t).Program(400 * day)
	f.three()
	f.join("n4", "n1", f.token("n1", "engine"))
	f.voters("n1", "n1", "n2", "n3", "n4")
	f.kill("n4")
	f.eventually("n4 is removed", func() bool {
		_, err := f.try("n1", "node", "rm", "n4", "--force")
		return err == nil
	})
	f.voters("n1", "n1", "n2", "n3")
	laptop := f.addLaptop("n1")
	f.on("n1", "cluster", "autolock", "on")
	key := f.on("n1", "cluster", "unlock-key")
	for _, name := range []string{"n1", "n2", "n3"} {
		f.eventually(name+" is locked", func() bool {
			b, _ := os.ReadFile(filepath.Join(f.home(name), "keys.json"))
			return strings.Contains(string(b), "Sealed")
		})
	}
	for _, name := range []string{"n1", "n2", "n3"} {
		f.kill(name)
	}
	unlock := func(name string) string {
		f.start(name)
		f.doctor(name).Finds("this engine is locked")
		cmd := f.command(name, "cluster", "unlock")
		cmd.Stdin = strings.NewReader(key)
		out, err := cmd.CombinedOutput()
		e2e.Must(t, err)
		return string(out)
	}

	f.program = later
	f.start("n4")
	e2e.Says(t, unlock("n2"), "waiting for a quorum")
	f.doctor("n2").Finds("no quorum", "n1 at "+f.address["n1"], "orch cluster recover")
	laptop.Finds("no quorum", "start the engines that are down")
	unlock("n3")
	f.left("n4")
	unlock("n1")
	f.voters("n1", "n1", "n2", "n3")
	laptop.Healed()
}

// A recovery has removed two engines. They come back with a quorum of their own, while the real cluster has none.
func TestRemovedEnginesStayOut(t *testing.T) {
	f := newFleet(t)
	later := e2e.NewClock(t).Program(400 * day)
	f.three()
	for _, name := range []string{"n3", "n2", "n1"} {
		f.kill(name)
	}
	f.on("n1", "cluster", "recover", "--yes")
	f.join("n4", "n1", f.token("n1", "engine"))
	f.voters("n1", "n1", "n4")
	f.kill("n4")
	f.kill("n1")

	f.program = later
	f.start("n1")
	f.doctor("n1").Finds("no quorum")
	f.start("n2")
	f.start("n3")
	f.eventually("n1 refuses them", func() bool {
		log, _ := os.ReadFile(filepath.Join(f.home("n1"), "engine.log"))
		return strings.Contains(string(log), `reason="it was removed from the cluster"`)
	})
	f.start("n4")
	f.voters("n1", "n1", "n4")
}

// The clock of one of three engines jumps a year ahead and back. It is the one that the laptop asks first.
func TestOneOfThreeClocksJumps(t *testing.T) {
	f := newFleet(t)
	clock := e2e.NewClock(t)
	f.three()
	laptop := f.addLaptop("n1")
	f.kill("n1")
	f.start("n1") // as a child of the test
	f.voters("n1", "n1", "n2", "n3")
	clock.Jump(f.pid("n1"), 365*day)
	laptop.Finds("n1", "its clock is", "ahead of the other engines")
	clock.Jump(f.pid("n1"), 0)
	laptop.Healed()
}

// The clock of the only engine is a year ahead for a while: first from a boot on, then after a jump.
func TestClockJumpsAheadAndBack(t *testing.T) {
	f := newFleet(t)
	clock := e2e.NewClock(t)
	f.init("n1")
	e2e.Must(t, os.WriteFile(filepath.Join(f.dir, "db.star"), []byte(`
stack(param("name"), ttl = param("ttl", default = "24h"), services = [service("db", stop_grace = "0s",
    command = ["sh", "-c", 'echo row > "$ORCH_MOUNT_DATA/rows"; exec sleep `+f.word+`'],
    mounts = [mount("data", "/tmp/orch-test-volume")], update = rollout(monitor = "0s"))])`), 0o600))
	f.on("n1", "run", "db.star", "--set", "name=preview")
	f.on("n1", "run", "db.star", "--set", "name=old")
	f.on("n1", "stack", "rm", "old", "--yes")
	isInTrash := func() bool { return strings.Contains(f.on("n1", "volume", "ls", "--trash"), "old/data") }
	f.eventually("its volume is in the trash", isInTrash)
	f.kill("n1")
	f.program = clock.Program(365 * day)
	f.start("n1")
	f.program = e2e.Orch()

	for round, ahead := range []time.Duration{365 * day, 0, 365 * day, 0} {
		if round > 0 {
			clock.Jump(f.pid("n1"), ahead)
		}
		f.eventually("the doctor names the clock while it is wrong", func() bool {
			out, err := f.try("n1", "doctor")
			if ahead == 0 {
				return err == nil && !strings.Contains(out, "clock")
			}
			return strings.Contains(out, "its clock has jumped ahead")
		})
		f.up("n1", "n1")
		f.eventually("a release wakes the leader's loops", func() bool { // they may be starting over
			_, err := f.try("n1", "run", "db.star", "--set", fmt.Sprint("name=round", round))
			return err == nil
		})
		e2e.Says(t, f.on("n1", "ps"), "preview/db")
		require.True(t, isInTrash())
	}
	f.on("n1", "volume", "undelete", "old/data")
}
