package simtest_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

// Whatever happens short of the loss of a disk, tasks keep their data, and all of them run once the faults have ended.
func TestDataSurvivesFaults(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := begin(t, simulate.New(), false)
		c.play(harmless)
		c.checkRecovers()
	})
}

// A cluster of command set 10 knows where its data is after its upgrade, which restarts no task.
func TestUpgradeKeepsData(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := begin(t, simulate.NewOlder(10), false)
		c.run(time.Minute, 0)
		for range pick(c, "events", 0, 1, 2, 3) {
			harmless[pick(c, "event", "update", "reboot", "drain", "down")](c)
			c.run(time.Hour, 0)
		}
		before := c.ShowRunning()
		c.tell("upgrade")
		c.check(c.Upgrade())
		if c.run(0, 0); c.ShowRunning() != before {
			c.check(fmt.Errorf("the upgrade has changed the tasks, which were\n%s", before))
		}
		c.play(harmless)
		c.checkRecovers()
	})
}

// checkRecovers ends the faults, and checks that all tasks run with their data.
func (c *chance) checkRecovers() {
	c.finish()
	for _, row := range c.State.View().Volumes() {
		lost := !row.InTrash() && (row.Missing || c.State.View().Node(row.NodeId) == nil)
		if lost && (row.Mark == "" || row.Mark == "unknown" || c.isEmpty(row)) {
			c.act("abandon", row) // its node left before its first report, and an empty volume proves nothing
			c.run(time.Hour, 0)
		}
	}
	for range 20 {
		idle := c.idle()
		maps.DeleteFunc(idle, func(slot, why string) bool {
			m := ambiguous.FindStringSubmatch(why)
			return m == nil || !c.oracle.HasChoice(slot, m[1])
		})
		if !c.followAdvice(idle) {
			break
		}
	}
	c.checkRunningUnlessSplit()
	c.expire()
}

var ambiguous = regexp.MustCompile(`^volume "(.*)" has a copy on each of the nodes`)

// checkRunningUnlessSplit is like checkRunning, unless an operator's import or adoption has put the volumes of one slot
// on two nodes. The move that joins them may need other decisions first.
func (c *chance) checkRunningUnlessSplit() {
	for _, why := range c.idle() {
		if strings.Contains(why, "bring them together") {
			return
		}
	}
	c.checkRunning()
}

// A task never starts without its data unless an operator has said so. If it waits, it says why.
func TestNeverSilentlyEmpty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := begin(t, simulate.New(), rapid.IntRange(0, 4).Draw(t, "unowned") == 4)
		c.play(harmless, harmful, reshaping)
		c.resolve()
		c.checkWaitsForOperator()
		c.expire()
	})
}

// Releases that change names, modes, constraints and mounts, also before the previous one has ended, pass over no data.
func TestReleasesKeepData(t *testing.T) {
	some := events{}
	for _, name := range []string{"update", "scale", "stack", "down", "up", "drain", "cut", "delay"} {
		some[name] = harmless[name]
	}
	rapid.Check(t, func(t *rapid.T) {
		c := begin(t, simulate.New(), rapid.IntRange(0, 4).Draw(t, "unowned") == 4)
		c.play(some, reshaping)
		c.resolve()
		c.checkWaitsForOperator()
	})
}

// checkWaitsForOperator fails if a slot is left stopped without a reason, or with one that should have passed. Only
// min_available may keep an old writer, for as long as other slots wait for something else.
func (c *chance) checkWaitsForOperator() {
	idle := c.idle()
	isKept := slices.ContainsFunc(slices.Collect(maps.Values(idle)), func(why string) bool {
		return !strings.Contains(why, "has stopped using")
	})
	for slot, why := range idle {
		if why == "" || passing.MatchString(why) || !isKept {
			c.check(fmt.Errorf("%s is left stopped: %q", slot, why))
		}
	}
}

var passing = regexp.MustCompile("for the move|for the import|the task that creates|reported its")

// Whatever has become of the disks, the commands that waits name let all tasks run again.
func TestAdviceResolvesWaits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := begin(t, simulate.New(), rapid.IntRange(0, 4).Draw(t, "unowned") == 4)
		c.play(harmless, harmful)
		c.resolve()
		c.checkRunningUnlessSplit()
	})
}

// An operator may adopt either of the copies that a wait names, although a global service goes on using the old one.
func TestAdoptEitherCopyBesideAGlobalService(t *testing.T) {
	for _, node := range []string{"a", "b"} {
		t.Run(node, func(t *testing.T) {
			r := newTrial(t, simulate.New())
			deploy := func(names ...string) {
				s := &api.StackSpec{Name: stack}
				for _, name := range names {
					svc := &api.ServiceSpec{
						Name: name, Mode: api.ModeReplicated, Replicas: 1,
						Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
					}
					if name == "scan" {
						svc.Mode, svc.Replicas = api.ModeGlobal, 0
					}
					mount(t, s, svc, "data")
					s.Services = append(s.Services, svc)
				}
				_, err := r.Apply(s, "run")
				r.check(err)
				r.run(time.Minute, 0)
			}
			deploy("db")
			r.PutCopy("b", "orch_app_data", "")
			deploy("renamed")
			deploy("db", "web", "scan")
			require.Regexp(t, ambiguous, r.idle()["app/db.1"])

			choice := &api.VolumeRequest{Volume: volumeID("data"), Node: node}
			r.ask(func() error { return r.Act(volumeActions["adopt"], choice) })
			r.run(time.Minute, 0)
			r.checkRunning()
			require.Equal(t, node, r.Mounted()["app/db.1#1"][0].Copy.Host)
			r.expire()
			require.Len(t, r.oracle.Named("a", "orch_app_data"), 1)
			require.Len(t, r.oracle.Named("b", "orch_app_data"), 1)
		})
	}
}

// resolve ends the faults, and does what the waits advise.
func (c *chance) resolve() {
	c.finish()
	for range 20 {
		if !c.followAdvice(c.idle()) {
			return
		}
	}
}

// isEmpty reports whether nothing was ever written to the copy of a row.
func (r *trial) isEmpty(row *api.Volume) bool {
	return !slices.ContainsFunc(r.oracle.Named(row.NodeName, simtest.NameOnDisk(row)), func(c *simulate.Copy) bool {
		return len(c.Writes) > 0
	})
}

var advice = regexp.MustCompile("`orch volume (abandon|adopt|move|rm) ([^`]*)`")

// followAdvice runs the last command that the wait of a slot names, and reports whether there was one.
func (c *chance) followAdvice(idle map[string]string) bool {
	for _, slot := range slices.Sorted(maps.Keys(idle)) {
		commands := advice.FindAllStringSubmatch(idle[slot], -1)
		if commands == nil {
			continue // it may wait for another one
		}
		command := commands[len(commands)-1]
		c.tell("for %s: %s", slot, command[0])
		words := strings.Fields(command[2])
		r := &api.VolumeRequest{Volume: words[0]}
		if i := slices.Index(words, "--node"); i >= 0 {
			r.Node = words[i+1]
		}
		if r.Node == "NODE" {
			c.row(func(row *api.Volume) bool {
				return row.Id == r.Volume && !row.InTrash() && (row.Exists || row.Unowned) && !row.Missing
			}, func(row *api.Volume) { r.Node = row.NodeName })
		}
		if command[1] == "move" {
			c.try(c.Move(simulate.Move{Volume: r.Volume, From: r.Node, To: words[1]}))
		} else {
			action := volumeActions[strings.Replace(command[1], "rm", "volume-rm", 1)]
			c.ask(func() error { return c.actOnOne(action, r) })
		}
		c.run(time.Hour, 0)
		return true
	}
	return false
}

var choice = regexp.MustCompile("choose one: .*`--node (\\S+?)(?: --generation (\\d+))?`")

var rival = regexp.MustCompile("could replace several .*`--node (\\S+?)(?: --generation \\d+)?`; abandon those")

// actOnOne gives a command, and repeats it with the last choice if it is refused as ambiguous. If the refusal says to
// abandon copies first, it abandons the last of them.
func (c *chance) actOnOne(action simulate.VolumeAction, r *api.VolumeRequest) error {
	err := c.Act(action, r)
	if node := rival.FindStringSubmatch(fmt.Sprint(err)); node != nil {
		return c.actOnOne(volumeActions["abandon"], &api.VolumeRequest{Volume: r.Volume, Node: node[1]})
	}
	flags := choice.FindStringSubmatch(fmt.Sprint(err))
	if flags == nil {
		return err
	}
	if flags[2] == "" {
		return c.Act(action, &api.VolumeRequest{Volume: r.Volume, Node: flags[1]})
	}
	generation, err := strconv.ParseUint(flags[2], 10, 64)
	if err != nil {
		return err
	}
	return c.Act(action, &api.VolumeRequest{Volume: r.Volume, Node: flags[1], Generation: &generation})
}

// finish ends the faults, and lets the playbook run.
func (c *chance) finish() {
	c.heal()
	if c.State.View().Stack(stack) == nil {
		c.deploy(proto.CloneOf(c.playbook))
	} else {
		c.tell("start the stack")
		c.try(c.SetStack(stack, "start"))
	}
	c.run(time.Hour, 0)
}

// expire lets the trash expire, and all tasks start once more.
func (r *trial) expire() {
	r.tell("tick 50h, and reboot all hosts")
	r.run(50*time.Hour, 0)
	for _, host := range hosts {
		r.Reboot(host)
	}
	r.run(time.Minute, 0)
}

// TestMoveSurvivesAnyFault interrupts the move of a group after each of its entries in turn, with each fault. No
// write is lost, the tasks run again, and in the end only one copy of each volume is left.
func TestMoveSurvivesAnyFault(t *testing.T) {
	faults := map[string]func(*trial){
		"nothing": func(*trial) {},
		"leader":  func(r *trial) { r.check(r.KillLeader()); r.Now = r.Now.Add(3 * time.Second) },
		"long without a leader": func(r *trial) {
			r.check(r.KillLeader())
			r.Now = r.Now.Add(2 * time.Hour)
		},
		"slow stop": func(r *trial) {
			r.Hold(stack, api.TaskState_TASK_STATE_STOPPED)
			r.run(8*time.Second, 0)
			r.World.EndHold(stack)
		},
		"cancel":           func(r *trial) { _ = r.Cancel(volumeID("data")) }, // refused after the commit
		"target disk full": func(r *trial) { r.SetFree("b", 0) },
	}
	for role, host := range map[string]string{"source": "a", "target": "b"} {
		faults[role+" agent"] = func(r *trial) { r.RestartAgent(host) }
		faults[role+" reboots"] = func(r *trial) { r.Reboot(host) }
		faults[role+" reports late"] = func(r *trial) { r.DelayReports(host, true) }
		faults[role+" partitioned"] = func(r *trial) {
			r.Disconnect(host)
			r.run(5*time.Second, 0)
			r.check(r.NodeDown(host))
		}
		faults[role+" dies"] = func(r *trial) { r.Reboot(host); r.check(r.NodeDown(host)) }
		faults[role+" removed"] = func(r *trial) { r.check(r.NodeRemove(host)) }
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			for entries, paused := 1, true; paused; entries++ {
				r := movingGroup(t)
				paused = r.run(time.Minute, entries)
				r.Write()
				r.tell("fault after %d entries: %s", entries, name)
				fault(r)
				r.run(10*time.Minute, 0)
				r.checkServes()
				r.Write()
				r.heal()
				r.checkRunning()
				r.expire()
				r.checkOneCopy(name == "target removed") // nobody has said that what a host brings may be deleted
				if moved := r.State.View().CopyOn(volumeID("data"), "b") != nil; !moved && harmsNoMove[name] {
					r.check(fmt.Errorf("the move has failed"))
				}
			}
		})
	}
}

var harmsNoMove = map[string]bool{
	"nothing": true, "slow stop": true, "leader": true, "source agent": true, "target agent": true,
}

// movingGroup returns a trial in which two services with two volumes and a folder have begun to move from a to b.
func movingGroup(t *testing.T) *trial {
	r := newTrial(t, simulate.New())
	s := &api.StackSpec{Name: stack}
	for _, mounts := range [][]string{{"data", "files"}, {"files", "/srv/cache"}} {
		svc := &api.ServiceSpec{
			Name: fmt.Sprint("s", len(s.Services)), Mode: api.ModeReplicated, Replicas: 1,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
		}
		for _, m := range mounts {
			mount(t, s, svc, m)
		}
		s.Services = append(s.Services, svc)
	}
	_, err := r.Apply(s, "run")
	r.check(err)
	r.run(time.Minute, 0)
	r.check(r.Move(simulate.Move{Volume: volumeID("data"), From: "a", To: "b"}))
	return r
}

// checkServes fails if tasks are stopped although the node with their data is there, even while a fault lasts.
func (r *trial) checkServes() {
	v := r.State.View()
	for _, row := range v.Copies(volumeID("data")) {
		if row.Busy() && row.Operation.Halts() {
			r.check(fmt.Errorf("the move stays at step %s", row.Operation.Step))
		}
		if !row.InTrash() && len(row.Slots) > 0 && v.Node(row.NodeId).GetStatus() == api.NodeUp {
			r.checkRunning()
		}
	}
}

// checkOneCopy fails if a managed volume has left more than its data on the disks or in the rows. With mayKeep,
// the trash doesn't count.
func (r *trial) checkOneCopy(mayKeep bool) {
	seen := map[string]bool{}
	for _, c := range r.Copies() {
		rows := r.State.View().Copies(c.ID)
		if mayKeep {
			rows = slices.DeleteFunc(rows, (*api.Volume).InTrash)
		}
		if c.ID != "" && (seen[c.ID] && !mayKeep || len(rows) != 1) {
			r.check(fmt.Errorf("%s has copies left over", c.ID))
		}
		seen[c.ID] = true
	}
}
