package simtest_test

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

var searchHosts = []string{"a", "b"}

// settleTime is long enough for a rollout to end, and for the tasks of a node that is down to be replaced.
const settleTime = 2 * time.Minute

// searchEvent is a change, and the time that passes before the next one.
type searchEvent struct {
	happen worldChange
	wait   time.Duration
}

// worldChange does something to a world. It reports false if it has left the world as it was.
type worldChange func(*chance) bool

// searchEvents returns all that may happen in TestOneReplicaHasOneCopy. None of it gives the service a second replica.
func searchEvents() []searchEvent {
	changes := []worldChange{
		deploying(func(s *api.ServiceSpec) { s.Name = otherOf(s.Name, "db", "web") }),
		deploying(func(s *api.ServiceSpec) { s.Task.Image = otherOf(s.Task.Image, "v1", "v2") }),
		deploying(toggleJob),
		remounting(nil),
		remounting(&api.Mount{Type: api.MountVolume, Source: "data", Target: "/data"}),
		remounting(&api.Mount{Type: api.MountVolume, Source: "data", Target: "/data", Shared: true}),
		remounting(&api.Mount{Type: api.MountBind, Source: "/srv/files", Target: "/data", Shared: true}),
	}
	for _, host := range searchHosts {
		changes = append(changes, togglingPower(host), togglingDrain(host))
	}
	onlyWait := searchEvent{happen: func(*chance) bool { return true }, wait: settleTime}
	all := []searchEvent{onlyWait}
	for _, change := range changes {
		all = append(all, searchEvent{happen: change, wait: settleTime}, searchEvent{happen: change})
	}
	return all
}

func firstSearchPlaybook() *api.StackSpec {
	return &api.StackSpec{Name: stack, Services: []*api.ServiceSpec{{
		Name: "db", Mode: api.ModeReplicated, Replicas: 1,
		Task:   &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1", Pull: api.PullNever},
		Update: &api.RolloutPolicy{Monitor: durationpb.New(time.Second), OnFailure: api.OnFailureRollback},
	}}}
}

// otherOf returns the one of a and b that current isn't.
func otherOf(current, a, b string) string {
	if current == a {
		return b
	}
	return a
}

// deploying deploys the playbook with an edit of its service.
func deploying(edit func(*api.ServiceSpec)) worldChange {
	return func(c *chance) bool {
		next := proto.CloneOf(c.playbook)
		edit(next.Services[0])
		if proto.Equal(next, c.playbook) {
			return false
		}
		c.deploy(next)
		return c.playbook == next // otherwise its plan has refused it
	}
}

func toggleJob(s *api.ServiceSpec) {
	if s.Mode == api.ModeJob {
		s.Mode = api.ModeReplicated
		s.Replicas = 1
		s.Job = nil
		return
	}
	s.Mode = api.ModeJob
	s.Replicas = 0
	s.Job = &api.JobPolicy{Completions: 1, Parallelism: 1, Retries: 6}
	s.Update.Strategy, s.Update.ParamsJson = "", ""
}

// remounting gives the service just this mount, or none. A shared one lets two versions overlap, so it gets a canary.
func remounting(m *api.Mount) worldChange {
	return deploying(func(s *api.ServiceSpec) {
		s.Task.Mounts = nil
		if m != nil {
			s.Task.Mounts = []*api.Mount{m}
		}
		s.Update.Strategy, s.Update.ParamsJson = "", ""
		if m.GetShared() && s.Mode != api.ModeJob {
			s.Update.Strategy, s.Update.ParamsJson = "@orch//rollout.star:canary", `{"bake": "15s"}`
		}
	})
}

func togglingPower(host string) worldChange {
	return func(c *chance) bool {
		if _, isDown := c.NodeState(host); isDown {
			c.tell("node-up %s", host)
			c.check(c.NodeUp(&api.Node{Id: host}))
		} else {
			c.tell("node-down %s", host)
			c.check(c.NodeDown(host))
		}
		return true
	}
}

func togglingDrain(host string) worldChange {
	return func(c *chance) bool {
		availability := otherOf(c.State.View().NodeNamed(host).Availability, api.NodeActive, api.NodeDrain)
		c.tell("node-set %s availability=%s", host, availability)
		c.check(c.NodeSet(host, &api.SetNode{Availability: availability}))
		return true
	}
}
