package builtins

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
)

// service returns the service or job of a call whose arguments were unpacked.
func (c *call) service() *Service {
	t := c.task()
	s := &api.ServiceSpec{
		Name: c.str("name"), Task: t, Placement: &api.Placement{Constraints: c.strings("constraints")},
		Labels: c.dict("labels"), ComposeProject: c.str("compose_project"), Origin: c.origin(),
	}
	c.setFolderCopies(s)
	v := &Service{arguments: c.arguments(), spec: s}
	if c.has("name") && !isServiceName(s.Name) {
		c.errorf("name", wantName, s.Name)
	}
	if near := get[*Service](c, "near"); near != nil {
		s.Placement.Near = near.spec.Name
	}
	s.RescheduleAfter, s.AtMostOne = c.duration("reschedule_after"), c.bool("at_most_one")
	c.setDependencies(s)
	if c.fn.Name == "job" {
		c.setJobFields(s)
	} else {
		c.setServiceFields(s)
	}
	c.applyRuntimeRules(s)
	// The sidecars come first, because their secrets and images count in the two steps after them.
	t.Sidecars = c.sidecars(t)
	c.addValueSecrets(t)
	c.dropUnusedPull(t)
	if s.Mode != api.ModeJob {
		c.setRefresh(s)
	}
	c.run.made = append(c.run.made, named{v, c.fn.Name, s.Name})
	v.bad = c.bad
	return v
}

func (c *call) setDependencies(s *api.ServiceSpec) {
	for i, d := range get[[]any](c, "depends_on") {
		d := d.(*Value)
		dep := d.spec.(*api.Dependency)
		target := passedAs[*Service](d.arguments, "of") // nil for a service of another stack
		if target != nil && target.spec.Name == s.Name && s.Name != "" {
			c.errorf("depends_on", "depends_on[%d]: %q can't wait for itself", i, s.Name)
		}
		s.DependsOn = append(s.DependsOn, dep)
	}
}

func (c *call) setJobFields(s *api.ServiceSpec) {
	s.Mode = api.ModeJob
	s.Task.Drain = durationpb.New(0)
	s.Restart = &api.RestartPolicy{Condition: api.RestartNone, Delay: defaultDelay, MaxDelay: defaultMaxDelay}
	s.Update, s.Rollback = sharedRollouts["stop-first"], sharedRollbacks["stop-first"]
	s.Job = &api.JobPolicy{
		Schedule: c.str("schedule"), OnDemand: c.bool("on_demand"), Timeout: c.duration("timeout"),
		Completions: int32(c.int("completions")), Parallelism: int32(c.int("parallelism")),
		Retries: int32(c.int("retries")), StartingDeadline: c.duration("starting_deadline"),
		SkipsRollbacks: c.str("on_rollback") == "skip", FollowsRollbacks: c.str("on_rollback") == "always",
	}
	if (s.Job.SkipsRollbacks || s.Job.FollowsRollbacks) && s.Job.Schedule != "" {
		c.errorf("on_rollback", "on_rollback: a rollback never starts a job with a schedule; leave it out")
	}
	s.Job.StopsOnUpdate = c.str("on_update") == "stop"
	if zone := c.str("time_zone"); zone != "UTC" {
		s.Job.TimeZone = zone
	}
	if c.str("concurrency") == api.ConcurrencyReplace {
		s.Job.Concurrency = api.ConcurrencyReplace
	}
	for _, p := range []string{"time_zone", "starting_deadline"} {
		if c.has(p) && s.Job.Schedule == "" {
			c.errorf(p, "%s is for jobs with a schedule: add one, or leave it out", p)
		}
	}
	if c.has("on_demand") && s.Job.OnDemand && s.Job.Schedule != "" {
		c.errorf("on_demand", "on_demand: a job with a schedule runs on that schedule; leave out one of the two")
	}
}

func (c *call) setServiceFields(s *api.ServiceSpec) {
	t := s.Task
	s.Mode = c.str("mode")
	t.Drain, s.ServeUnready = c.duration("drain"), c.bool("serve_unready")
	// A task that is only scaled away may drain for longer, unless the playbook sets drain. Any duration other than the
	// default shows that it does, so FixedDrain is only needed for an explicit drain = "10s".
	s.FixedDrain = c.has("drain") && t.Drain.AsDuration() == spec.DefaultDrain && s.Mode == api.ModeReplicated
	s.DiscardsImageVolumes = c.has("keep_image_volumes") && !t.KeepImageVolumes && t.Runtime == api.RuntimeDocker
	if s.Mode == api.ModeGlobal {
		if c.has("replicas") {
			c.errorf("replicas", "a global service runs one task on every node, so replicas can't be given")
		}
	} else {
		c.setReplicas(s)
	}
	for _, v := range c.valuesOf("ports") {
		port := v.spec.(*api.PortSpec)
		port.Origin = cmp.Or(port.Origin, s.Origin) // an int has none
		s.Ports = append(s.Ports, port)
	}
	s.Routes = c.routes(s.Ports)
	s.Aliases = c.strings("aliases")
	s.Alerts = c.alerts()
	t.Health, t.Liveness = specOf[*api.HealthCheck](c, "health"), specOf[*api.HealthCheck](c, "liveness")
	if t.Liveness.GetType() == api.HealthNone {
		t.Liveness = nil // images declare none
	}
	t.Roles = c.roles()
	if why := spec.RolesConflict(s); why != "" {
		c.errorf("roles", "%s", why)
	}
	s.Placement.Spread, s.Placement.MaxPerNode = c.strings("spread"), int32(c.int("max_per_node"))
	for _, key := range s.Placement.Spread {
		if _, err := spec.ParseConstraint(key + " == x"); err != nil {
			c.errorf("spread", "spread: %q is not a node key such as node.labels.zone", key)
		}
	}
	s.Restart = cmp.Or(specOf[*api.RestartPolicy](c, "restart"), defaultRestart)
	sharesNetwork := t.Runtime == api.RuntimeProcess || slices.Contains(t.Networks, "host")
	if sharesNetwork && slices.ContainsFunc(s.Ports, (*api.PortSpec).GetKeepClientAddress) {
		c.errorf("ports", `keep_client_address needs a container with a network of its own: use mode = "host" instead`)
	}
	// The default order of the update depends on the host ports, and that of the rollback on the update.
	t.HostPorts = hostPorts(t.Runtime, s.Ports)
	s.Update = c.rolloutOf("update", s)
	s.Rollback = c.rolloutOf("rollback", s)
	if !c.has("at_most_one") {
		s.AtMostOne = c.writesToSharedStorage() && allowsOneTask(s)
	}
}

// hostPorts returns the ports that a task itself occupies: all of a process, and
// those of a container with mode "host".
func hostPorts(runtime string, ports []*api.PortSpec) []*api.HostPort {
	var all []*api.HostPort
	for _, p := range ports {
		h := &api.HostPort{Port: p.Publish, Target: p.Target, Protocol: api.ProtocolTCP, HostIp: p.HostIp}
		if p.Protocol == api.ProtocolUDP {
			h.Protocol = api.ProtocolUDP
		}
		switch {
		case runtime == api.RuntimeProcess:
			h.Port = p.Target
			if p.Mode != api.PortHost {
				// In ingress mode, host_ip is where the nodes publish the port, not where the process listens.
				h.HostIp = ""
			}
		case p.Mode != api.PortHost:
			continue
		}
		all = append(all, h)
	}
	return all
}

// specOf returns the message of a parameter's value, or nil if it is None.
func specOf[T any](c *call, name string) T {
	var none T
	if v := get[*Value](c, name); v != nil {
		return v.spec.(T)
	}
	return none
}
