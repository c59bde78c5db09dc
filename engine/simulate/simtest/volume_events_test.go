package simtest_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
)

var maxEvents = flag.Int("events", 20, "how many events the properties of volumes draw at most")

// chance is a trial whose events are drawn.
type chance struct {
	*trial
	draws    *rapid.T
	playbook *api.StackSpec // that was accepted last
	backups  string         // the consistency of the backups of all volumes; empty: they have none
	copies   string         // of the volume "data"
}

func pick[T any](c *chance, label string, of ...T) T {
	return rapid.SampledFrom(of).Draw(c.draws, label)
}

// sources are what services mount. The volume "tmp" has on_remove = "delete".
var sources = []string{"data", "data", "more", "/srv/files", "own-" + api.TaskPlaceholder("slot"), "tmp"}

func (c *chance) drawService(name string) *api.ServiceSpec {
	s := &api.ServiceSpec{
		Name: name, Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1", Pull: api.PullNever},
		Update: &api.RolloutPolicy{Monitor: durationpb.New(time.Second), OnFailure: api.OnFailureRollback},
	}
	if strategy := pick(c, "strategy", "", "", "canary", "blue_green"); strategy != "" {
		s.Update.Strategy, s.Update.ParamsJson = "@orch//rollout.star:"+strategy, `{"bake": "15s"}`
	}
	c.drawMode(s)
	c.drawMounts(s)
	return s
}

func (c *chance) drawMode(s *api.ServiceSpec) {
	s.Mode, s.Replicas, s.Job = api.ModeReplicated, 0, nil
	switch mode := pick(c, "mode", 1, 1, 1, 2, 3, -1, -2, -2); mode {
	case -1:
		s.Mode, s.Job = api.ModeJob, &api.JobPolicy{Completions: 1, Parallelism: 1, Retries: 6}
		s.Update.Strategy, s.Update.ParamsJson = "", ""
	case -2:
		s.Mode = api.ModeGlobal
	default:
		s.Replicas = int32(mode)
	}
}

func (c *chance) drawConstraint(s *api.ServiceSpec) {
	s.Placement = nil
	if host := pick(c, "constraint", "", "a", "b"); host != "" {
		s.Placement = &api.Placement{Constraints: []string{"node.hostname == " + host}}
	}
}

func (c *chance) drawMounts(s *api.ServiceSpec) {
	s.Task.Mounts = nil
	for i := range pick(c, "mounts", 1, 1, 2, 0) {
		m := &api.Mount{
			Type: api.MountVolume, Source: pick(c, "source", sources...), Target: fmt.Sprint("/m", i),
			ReadOnly: pick(c, "read-only", false, false, false, true), Shared: s.Update.GetStrategy() != "",
		}
		if strings.HasPrefix(m.Source, "/") {
			m.Type = api.MountBind
		}
		if i == 0 || s.Task.Mounts[0].Source != m.Source {
			s.Task.Mounts = append(s.Task.Mounts, m)
		}
	}
}

func (c *chance) drawPlaybook() *api.StackSpec {
	s := &api.StackSpec{Name: stack}
	for i := range pick(c, "services", 1, 2, 3) {
		s.Services = append(s.Services, c.drawService(fmt.Sprint("s", i)))
	}
	return s
}

// deploy declares the volumes that a playbook mounts, and applies it unless its plan refuses it.
func (c *chance) deploy(s *api.StackSpec) {
	s.Volumes = nil
	var lines []string
	for _, svc := range s.Services {
		line := fmt.Sprintf("%s %s x%d %s", svc.Name, svc.Mode, svc.Replicas, svc.Task.Image)
		for _, text := range svc.Placement.GetConstraints() {
			line += " (" + text + ")"
		}
		for _, m := range svc.Task.Mounts {
			if line += " " + m.Source; m.ReadOnly {
				line += ":ro"
			}
			if m.Type == api.MountVolume && spec.DeclaredVolume(s, m.Source) == nil {
				v := &api.VolumeSpec{Name: m.Source, Backup: rareBackup(svc.Name, c.backups)}
				if v.Name == "data" && c.copies != "" {
					v.Copies, line = c.copies, line+":"+c.copies
				}
				if s.Volumes = append(s.Volumes, v); simtest.IsTemporary(volumeID(v.Name)) {
					v.OnRemove = api.OnRemoveDelete
				}
			}
		}
		if svc.Update.Order = api.OrderStartFirst; spec.WhyExclusive(svc.Task) != "" { // as playbooks decide
			svc.Update.Order = api.OrderStopFirst
		}
		lines = append(lines, strings.TrimSpace(line+" "+svc.Update.Strategy))
	}
	c.tell("apply %s", strings.Join(lines, "; "))
	plans := &draft.Builder{View: c.State.View, Evaluator: evaluated{s}}
	_, err := plans.ForPlan(context.Background(), &api.PlanRequest{Bundle: &api.Bundle{}})
	if err != nil {
		c.story = append(c.story, "    refused: "+err.Error())
		return
	}
	_, err = c.Apply(s, "run")
	c.check(err)
	c.playbook = s
}

// evaluated is a draft.Evaluator that returns a stack.
type evaluated struct{ stack *api.StackSpec }

func (e evaluated) Evaluate(context.Context, *api.Bundle, string) (*api.StackSpec, []string, error) {
	return proto.CloneOf(e.stack), nil, nil
}

// edit deploys the playbook with a change of one service.
func (c *chance) edit(change func(*api.ServiceSpec)) {
	next := proto.CloneOf(c.playbook)
	change(pick(c, "service", next.Services...))
	c.deploy(next)
}

// host draws a node that is in the cluster, and does something with it.
func (c *chance) host(what string, do func(host string) error) {
	host := pick(c, "host", hosts...)
	if known, _ := c.NodeState(host); known {
		c.tell("%s %s", what, host)
		c.try(do(host))
	}
}

// row draws a row that fits, as an operator would from `orch volume ls`, and does something with it.
func (c *chance) row(fits func(*api.Volume) bool, do func(*api.Volume)) {
	rows := slices.DeleteFunc(c.State.View().Volumes(), func(row *api.Volume) bool { return !fits(row) })
	if len(rows) > 0 {
		do(rows[rapid.IntRange(0, len(rows)-1).Draw(c.draws, "row")])
	}
}

func isCurrent(row *api.Volume) bool { return !row.InTrash() }

func (c *chance) act(command string, row *api.Volume) {
	c.tell("%s %s node=%s generation=%d", command, row.Id, row.NodeId, row.Generation)
	r := &api.VolumeRequest{Volume: row.Id, Node: row.NodeId, Generation: &row.Generation}
	c.ask(func() error { return c.Act(volumeActions[command], r) })
}

// events are the things that may happen, by name.
type events map[string]func(*chance)

// harmless events destroy no data and don't change who mounts what, so all tasks must run once they end.
var harmless = events{
	"update": func(c *chance) {
		c.edit(func(s *api.ServiceSpec) { s.Task.Image = pick(c, "image", "v2", "v3", "bad") })
	},
	"scale": func(c *chance) {
		c.edit(func(s *api.ServiceSpec) {
			if s.Mode == api.ModeReplicated {
				s.Replicas = pick[int32](c, "replicas", 0, 1, 2, 3)
			}
		})
	},
	"redeploy": func(c *chance) { c.deploy(proto.CloneOf(c.playbook)) },
	"stack": func(c *chance) {
		action := pick(c, "action", "remove", "stop", "start")
		c.tell("%s the stack", action)
		c.try(c.SetStack(stack, action))
	},
	"drain": func(c *chance) {
		is := pick(c, "availability", api.NodeDrain, api.NodeActive)
		c.host(is, func(host string) error { return c.NodeSet(host, &api.SetNode{Availability: is}) })
	},
	"down": func(c *chance) { c.host("node-down", c.NodeDown) },
	"cut":  func(c *chance) { c.host("cut", func(host string) error { c.Disconnect(host); return nil }) },
	"up": func(c *chance) {
		for _, host := range hosts {
			if known, down := c.NodeState(host); (!known || down) && pick(c, "up", true, false) {
				c.tell("node-up %s", host)
				c.check(c.NodeUp(&api.Node{Id: host}))
			}
		}
	},
	"remove": func(c *chance) { c.host("node-remove", c.NodeRemove) },
	"reboot": func(c *chance) { c.host("reboot", func(host string) error { c.Reboot(host); return nil }) },
	"agent":  func(c *chance) { c.host("restart-agent", func(host string) error { c.RestartAgent(host); return nil }) },
	"leader": func(c *chance) { c.tell("kill-leader"); c.check(c.KillLeader()) },
	"repeat": func(c *chance) { c.host("repeat the report of", c.RepeatReport) },
	"delay": func(c *chance) {
		on := pick(c, "delay", true, false)
		c.host(fmt.Sprint("delay-reports ", on), func(host string) error { c.DelayReports(host, on); return nil })
	},
	"full": func(c *chance) {
		c.host("fill the disk of", func(host string) error { c.SetFree(host, 0); return nil })
	},
	"move": (*chance).move, "move again": (*chance).move, "move once more": (*chance).move,
	"cancel": func(c *chance) {
		c.row((*api.Volume).Busy, func(row *api.Volume) { c.tell("cancel %s", row.Id); c.try(c.Cancel(row.Id)) })
	},
	"import": func(c *chance) {
		c.row(isCurrent, func(row *api.Volume) {
			host := pick(c, "host", row.NodeName, row.NodeName, "a", "b")
			c.tell("import %s node=%s", row.Id, host)
			c.try(c.Import(row.Id, host))
		})
	},
	"rebalance": func(c *chance) { c.tell("rebalance"); _, err := c.Rebalance(); c.check(err) },
}

func (c *chance) move() {
	c.row(isCurrent, func(row *api.Volume) {
		m := simulate.Move{Volume: row.Id, From: row.NodeName, To: pick(c, "target", "", "", "a", "b", "c")}
		c.tell("move %s %s from=%s", m.Volume, m.To, m.From)
		c.try(c.Move(m))
	})
}

// reshaping events change who mounts what.
var reshaping = events{
	"rename": func(c *chance) { c.edit(func(s *api.ServiceSpec) { s.Name += "x" }) },
	"mode":   func(c *chance) { c.edit(c.drawMode) },
	"pin":    func(c *chance) { c.edit(c.drawConstraint) },
	"mount":  func(c *chance) { c.edit(c.drawMounts) },
	"other":  func(c *chance) { c.deploy(c.drawPlaybook()) },
	"all at once": func(c *chance) {
		c.edit(func(s *api.ServiceSpec) {
			s.Name += pick(c, "suffix", "", "x")
			c.drawMode(s)
			c.drawConstraint(s)
		})
	},
}

// harmful events may leave tasks waiting for an operator.
var harmful = events{
	"wipe": func(c *chance) {
		host := pick(c, "host", hosts...)
		c.tell("disk-wipe %s", host)
		c.oracle.Destroy(host, "")
	},
	"replace": func(c *chance) { // by an empty folder, as when a disk isn't mounted, or by the operator's own data
		host, name := pick(c, "host", hosts...), pick(c, "name", "/srv/files", "orch_app_data")
		by := pick(c, "by", "", "operator")
		c.tell("disk-put %s %s by %q", host, name, by)
		// Without labels, the cluster can't tell the operator's data from what was there.
		unlabelled := slices.ContainsFunc(c.oracle.Named(host, name), func(old *simulate.Copy) bool {
			return old.ID == "" || old.Unowned
		})
		if c.oracle.Destroy(host, name); by != "" && unlabelled {
			c.oracle.GiveUp(host, name)
		}
		c.oracle.Put(host, name, by)
	},
	"abandon the node": func(c *chance) {
		host := pick(c, "host", hosts...)
		isHost := func(gone *api.RemovedNode) bool { return gone.Name == host }
		if slices.ContainsFunc(c.State.View().Cluster().GetRemoved(), isHost) {
			c.tell("abandon-volumes %s", host)
			c.ask(func() error { return c.Abandon(host) })
		}
	},
	"abandon":   func(c *chance) { c.row(isCurrent, func(row *api.Volume) { c.act("abandon", row) }) },
	"volume-rm": func(c *chance) { c.row(isCurrent, func(row *api.Volume) { c.act("volume-rm", row) }) },
	"adopt":     func(c *chance) { c.row(isCurrent, func(row *api.Volume) { c.act("adopt", row) }) },
	"undelete":  func(c *chance) { c.row((*api.Volume).InTrash, func(row *api.Volume) { c.act("undelete", row) }) },
	"purge":     func(c *chance) { c.row((*api.Volume).InTrash, func(row *api.Volume) { c.act("purge", row) }) },
}

// begin deploys a random playbook. With unowned, a node has a volume from before the cluster.
func begin(t *rapid.T, w *simulate.World, unowned bool) *chance {
	c := &chance{trial: newTrial(t, w), draws: t}
	c.Break("bad", "it broke", -1, -1)
	if unowned {
		c.tell("disk-put c orch_app_data")
		c.oracle.Found(volumeID("data"), c.PutCopy("c", "orch_app_data", "operator"))
		c.run(0, 0)
	}
	if c.run(0, 0); c.State.View().Cluster().GetVolumesRecorded() {
		c.copies = pick(c, "copies", "", "", api.CopiesOne, api.CopiesPerNode)
	}
	for c.playbook == nil {
		c.deploy(c.drawPlaybook())
	}
	return c
}

// play lets events of some kinds happen. Between them, the cluster gets anything from no entry to days.
func (c *chance) play(kinds ...events) {
	all := events{}
	for _, kind := range kinds {
		maps.Copy(all, kind)
	}
	names := slices.Sorted(maps.Keys(all))
	c.pass()
	for range rapid.IntRange(1, *maxEvents).Draw(c.draws, "events") {
		all[pick(c, "event", names...)](c)
		c.pass()
	}
}

func (c *chance) pass() {
	d := pick(c, "time", 10*time.Second, time.Minute, time.Second, 0, 1250*time.Millisecond, 47*time.Hour)
	entries := pick(c, "entries", 0, 0, 0, -1, 1, 2, 3, 5, 8, 13)
	if d > time.Hour { // tasks that fail all the time would take long
		c.Mend("bad")
		defer c.Break("bad", "it broke", -1, -1)
	}
	if entries >= 0 {
		c.tell("tick %s, at most %d entries", d, entries)
		c.run(d, entries)
	}
	c.Write()
	c.check(nil)
}
