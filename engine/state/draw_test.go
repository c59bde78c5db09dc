package state_test

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/testproto"
)

// entry is an encoded command: each engine decodes a copy of its own, which Apply then keeps parts of.
type entry []byte

func (e entry) command() *api.Command {
	c := &api.Command{}
	if err := proto.Unmarshal(e, c); err != nil {
		panic(err)
	}
	return c
}

// GoString shows the command when a property fails.
func (e entry) GoString() string { return "\n" + e.command().String() }

// logs draws logs of random commands. Most start with a small cluster, and most commands are aimed at its rows.
var logs = rapid.Custom(func(t *rapid.T) (log []entry) {
	s := state.New()
	add := func(c *api.Command) {
		wire, err := proto.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		log = append(log, wire)
		s.Apply(uint64(len(log)), c)
	}
	d := drawer{T: t}
	if d.mostly("cluster") {
		for _, c := range prelude {
			add(proto.CloneOf(c))
		}
	}
	for range 1 + d.evenly("commands", 60) {
		d.View = s.View()
		add(d.command())
	}
	return log
})

// prelude creates the small cluster: what commands creates, with a job that runs, autoscale, a secret, a webhook,
// an image, a registry login and an operator with an allowance.
var prelude = func() []*api.Command {
	all := commands()
	for _, text := range []string{
		`put_release {versions {key: "cron" value: "v1"}
			release {stack: "infra" spec {name: "infra" services {name: "cron" mode: "job" task {} job {}}}}}`,
		`start_run {service_id: "infra/cron"}`,
		`put_release {release {stack: "preview" spec {name: "preview" ttl {seconds: 5}}}}`,
		`put_release {versions {key: "web" value: "v1"} release {stack: "scaled"
			spec {name: "scaled" services {name: "web" mode: "replicated" replicas: 1 task {} autoscale {max: 2}}}}}`,
		`put_secret {name: "s" digest: "v1" sealed: "sealed"}`,
		`put_webhook {name: "chat" url: "sealed"}`,
		`put_ci_rule {name: "main" issuer: "https://ci.test" role: "view"}`,
		`admit_ci {rule {name: "main" issuer: "https://ci.test" role: "view" created_at {}}
			token {id: "t0" expires_at {seconds: 9}}
			operator {name: "t0" role: "view" key_digest: "k" expires_at {seconds: 9}}}`,
		`put_image {stack: "app" id: "x"}`,
		`put_registry_login {host: "a.test" helper: "pass"}`,
		`put_operator {name: "ci" role: "deploy" key_digest: "k" stacks: "app"}`,
		`put_allowances {allowances {holder: "ci" grants: "process"}}`,
	} {
		c := &api.Command{}
		if err := prototext.Unmarshal([]byte(text), c); err != nil {
			panic(err)
		}
		c.Time, c.Version = &timestamppb.Timestamp{}, state.CommandSet
		all = append(all, c)
	}
	return all
}()

var kinds = (&api.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("kind").Fields()

// drawer draws commands for a state.
type drawer struct {
	*rapid.T
	state.View
}

// evenly draws a number below n. rapid's ranges prefer small numbers, which would neglect the newest kinds and sets.
func (d drawer) evenly(label string, n int) int {
	x := 0
	for _, bit := range rapid.SliceOfN(rapid.Bool(), 10, 10).Draw(d.T, label) {
		if x *= 2; bit {
			x++
		}
	}
	return x * n >> 10
}

func (d drawer) mostly(label string) bool { return d.evenly(label, 5) > 0 }

// oneOf draws an element, or returns the zero value if there is none.
func oneOf[T any](d drawer, all ...T) (zero T) {
	if len(all) == 0 {
		return zero
	}
	return all[d.evenly("element", len(all))]
}

func random[M proto.Message](d drawer, m M, depth int) M {
	testproto.Random(d.T, m, depth)
	return m
}

func (d drawer) command() *api.Command {
	c := &api.Command{Time: &timestamppb.Timestamp{Seconds: int64(d.evenly("time", 100))}, Version: state.CommandSet}
	if d.evenly("older", 3) == 0 {
		c.Version = uint32(d.evenly("set", state.CommandSet))
	}
	if !d.mostly("unaudited") {
		c.Audit = random(d, &api.AuditEntry{}, 1)
	}
	kind := kinds.Get(d.evenly("kind", kinds.Len()))
	if d.evenly("busy", 5) < 2 { // these have most of the code
		busy := []protoreflect.Name{"put_release", "changes", "changes", "reports", "signal_rollout"}
		kind = kinds.ByName(oneOf(d, busy...))
	}
	m := random(d, c.ProtoReflect().Mutable(kind).Message().Interface(), 3)
	if d.mostly("aimed") {
		d.aim(m)
	}
	return c
}

// aim changes as much of a random command as it takes to get past Apply's first checks. TestLogsCoverApply fails if a
// kind needs a case here.
func (d drawer) aim(command proto.Message) {
	switch m := command.(type) {
	case *api.SetCluster:
		m.Generation, m.Trust, m.ClearUnlockKey = d.Cluster().GetGeneration(), trust(oneOf(d, "r1", "r2")), false
	case *api.Node:
		m.Id = oneOf(d, "a", "b", "c")
		m.Name = m.Id
	case *api.SetNode:
		m.Id, m.Role, m.Availability = d.node(), "", oneOf(d, "", api.NodeActive, api.NodeDrain)
		m.Status = oneOf(d, "", api.NodeUp, api.NodeDown)
	case *api.RemoveNode:
		m.Id = d.node()
	case *api.PutRelease:
		d.aimRelease(m)
	case *api.SetStack:
		m.Name, m.Action = oneOf(d, d.Stacks()...).GetName(), oneOf(d, api.StackStop, api.StackStart, api.StackRemove)
	case *api.Changes:
		d.aimChanges(m)
		if m.Volumes != nil {
			d.aimVolumes(m.Volumes)
		}
	case *api.Reports:
		task := oneOf(d, d.Tasks()...)
		status := random(d, &api.TaskStatus{}, 2)
		status.TaskId = task.GetId()
		m.Reports = append(m.Reports, &api.ReportStatus{NodeId: task.GetNodeId(), Statuses: []*api.TaskStatus{status}})
	case *api.SignalRollout:
		m.ServiceId = oneOf(d, d.rollouts()...).GetServiceId()
		m.Signal = oneOf(d, api.SignalPause, api.SignalResume, api.SignalAbort, api.SignalRetry, "promote")
	case *api.SecretValue:
		d.aimSecret(m)
	case *api.PutSecretRotation:
		m.Rotation = cmp.Or(m.Rotation, &api.SecretRotation{})
		m.Rotation.Name, m.Rotation.Generation = "s", d.SecretRotation("s").GetGeneration()
		m.Expected = d.CurrentSecret("", "s").GetDigest()
		if m.Current != nil {
			d.aimSecret(m.Current)
		}
		if m.Release != nil {
			d.aimRelease(m.Release)
		}
	case *api.ChangeVolumes:
		d.aimVolumes(m)
	case *api.Image:
		m.Stack, m.Id = oneOf(d, "app", "infra"), oneOf(d, "x", "y")
	case *api.RemoveImage:
		image := oneOf(d, d.Images()...)
		m.Stack, m.Id, m.PushedAt = image.GetStack(), image.GetId(), image.GetPushedAt()
	case *api.RegistryLogin:
		m.Host, m.Stacks, m.Sealed = oneOf(d, "a.test", "b.test"), oneOf(d, "", "app*"), []byte{1}
	case *api.RemoveRegistryLogin:
		login := oneOf(d, d.RegistryLogins()...)
		m.Host, m.Stacks = login.GetHost(), login.GetStacks()
	case *api.BackupTarget:
		m.Name, m.Url, m.Sealed = oneOf(d, "near", "far"), "/backups", []byte{1}
	case *api.RemoveBackupTarget:
		m.Name = oneOf(d, d.BackupTargets()...).GetName()
	case *api.ChangeBackups:
		proto.Reset(m)
		subject, target := oneOf(d, "app/data", api.ClusterSubject), oneOf(d, d.BackupTargets()...).GetName()
		id := oneOf(d, "a", "b", "c")
		if old := d.Backup(subject, id); old != nil {
			m.Delete = []*api.Backup{old}
		} else {
			m.Put = []*api.Backup{{Subject: subject, Id: id, Target: target}}
		}
		if old := d.BackupRun(subject, id); old != nil {
			m.DeleteRuns = []*api.BackupRun{old}
		} else {
			m.PutRuns = []*api.BackupRun{{Subject: subject, Id: id, Target: target, Kind: api.RunBackup, NodeId: "n1"}}
		}
	case *api.RemoveSecret:
		s := oneOf(d, d.Secrets()...)
		m.Id = state.SecretID(s.GetStack(), s.GetName())
	case *api.JoinToken:
		m.Role, m.Hash, m.ExpiresAt = api.RoleAgent, []byte{1}, &timestamppb.Timestamp{Seconds: 50}
	case *api.RemoveTokens:
		m.Id = oneOf(d, d.Tokens()...).GetId()
	case *api.Operator:
		m.Name, m.Role, m.Login = oneOf(d, "ann", "bob"), api.RoleDeploy, oneOf(d, "", "subject")
	case *api.AddOperatorKey:
		o := oneOf(d, d.Operators()...)
		m.Name, m.KeyDigest = o.GetName(), o.GetKeyDigest()
	case *api.CiRule:
		m.Name, m.Issuer, m.Role = oneOf(d, "main", "previews"), "https://ci.test", api.RoleView
	case *api.RemoveCiRule:
		m.Name = oneOf(d, d.CiRules()...).GetName()
	case *api.AdmitCi:
		end := &timestamppb.Timestamp{Seconds: int64(50 + d.evenly("end", 100))}
		m.Rule, m.Token = oneOf(d, d.CiRules()...), &api.CiToken{Id: oneOf(d, "t1", "t2", "t3"), ExpiresAt: end}
		m.Operator = &api.Operator{Name: m.Token.Id, Role: api.RoleView, KeyDigest: "k", ExpiresAt: end}
	case *api.RemoveOperator:
		m.Name = oneOf(d, d.Operators()...).GetName()
	case *api.PutAllowances:
		a := &api.Allowance{Holder: "ci", Epoch: d.Allowance("ci").GetEpoch(), Stacks: oneOf[uint32](d, 0, 1)}
		m.Allowances = []*api.Allowance{a}
	case *api.Certify:
		if m.Certificate != nil && (m.Issuer == nil || d.evenly("certificate", 2) == 0) {
			m.Certificate.Name = oneOf(d, "a.test", "b.test")
			m.Certificate.Epoch, m.Issuer = d.Certificate(m.Certificate.Name).GetEpoch(), nil
		} else if m.Issuer != nil {
			m.Issuer.Epoch, m.Certificate = d.Issuer(m.Issuer.Id).GetEpoch(), nil
		}
	case *api.RouteSettings:
		m.Epoch = d.RouteSettings().GetEpoch()
	case *api.TicketKeys:
		m.Epoch = d.TicketKeys().GetEpoch()
	case *api.ExpireStack:
		m.Name = oneOf(d, "preview", "preview", "app")
		m.Release = d.Stack(m.Name).GetRelease()
	case *api.StartRun:
		m.ServiceId = d.job().GetId()
	case *api.StartConsole:
		svc := oneOf(d, d.Services()...)
		m.ServiceId, m.NodeId, m.Task = svc.GetId(), oneOf(d, d.Nodes()...).GetId(), svc.GetSpec().GetTask()
	case *api.CancelRun:
		m.ServiceId = d.job().GetId()
	case *api.Webhook:
		m.Name, m.Url = oneOf(d, "chat", "app/web"), []byte{1}
	case *api.MarkWebhook:
		m.Name = oneOf(d, d.Webhooks()...).GetName()
	case *api.RemoveWebhook:
		m.Name = oneOf(d, d.Webhooks()...).GetName()
	case *api.SetScale:
		svc := oneOf(d, d.AutoscaledServices()...)
		m.ServiceId, m.Change = svc.GetId(), cmp.Or(m.Change, &api.ScaleChange{})
		m.Change.Kind = oneOf(d, api.ScalePolicy, api.ScaleSleep, api.ScaleWake, api.ScalePin, api.ScaleAuto)
		m.Change.From, m.Change.To = state.Replicas(svc), oneOf[int32](d, 0, 1, 2)
	case *api.ChangeProblems:
		m.Problems = append(m.Problems, &api.Problem{Id: oneOf(d, "a", "b"), Ended: oneOf(d, false, true)})
	case *api.ChangeAcknowledgements:
		m.Put = append(m.Put, &api.Acknowledgement{Id: oneOf(d, "a", "b")})
		m.Delete = append(m.Delete, d.Acknowledgements()...)
	case *api.PutReview:
		svc := oneOf(d, d.Services()...)
		m.ServiceId, m.Release = svc.GetId(), svc.GetRelease()
	case *api.SetAlert:
		svc := oneOf(d, d.Services()...)
		if m.ServiceId = svc.GetId(); m.Ended {
			m.Alert = proto.CloneOf(oneOf(d, svc.GetAlerts()...))
		}
	}
}

func (d drawer) node() string { return oneOf(d, d.Nodes()...).GetId() }

func (d drawer) job() *api.Service {
	isService := func(s *api.Service) bool { return s.Spec.GetMode() != api.ModeJob }
	return oneOf(d, slices.DeleteFunc(d.Services(), isService)...)
}

// rollouts returns the newest rollout of each service that has one.
func (d drawer) rollouts() (all []*api.Rollout) {
	for _, svc := range d.Services() {
		if r := d.Rollout(svc.RolloutId); r != nil {
			all = append(all, r)
		}
	}
	return all
}

func (d drawer) aimSecret(s *api.SecretValue) {
	s.Stack, s.Name = oneOf(d, "", "app"), oneOf(d, "s", "t")
	s.Digest, s.Sealed = oneOf(d, "v1", "v2", "v3"), []byte{1}
	s.Replaces = oneOf(d, "", d.CurrentSecret(s.Stack, s.Name).GetDigest())
}

func (d drawer) aimRelease(p *api.PutRelease) {
	name := oneOf(d, "app", "app", "app", "infra")
	stack := random(d, &api.StackSpec{}, 1)
	stack.Name, stack.Services, p.Versions = name, nil, map[string]string{}
	if d.Stack(name) != nil { // it can't get one
		stack.Ttl = nil
	}
	stack.Networks = oneOf(d, nil, []*api.NetworkSpec{{Name: "n", Shared: d.mostly("shared")}},
		[]*api.NetworkSpec{{Name: "n", Subnet: "10.9.0.0/29"}, {Name: "infra/n", External: true}})
	for _, service := range []string{"web", "db", "cron"} {
		if !d.mostly("declared") {
			continue
		}
		svc := random(d, &api.ServiceSpec{}, 2)
		svc.Name, svc.Mode = service, oneOf(d, api.ModeReplicated, api.ModeGlobal)
		svc.Task = cmp.Or(svc.Task, &api.TaskSpec{})
		if service == "cron" || !d.mostly("same mode") {
			svc.Mode = api.ModeJob
		}
		if d.evenly("volume", 3) == 0 {
			svc.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data"}}
		}
		svc.Task.Networks, svc.Task.Images = nil, nil
		if image := oneOf(d, d.ImagesOf(name)...); image != nil && !d.mostly("pulled") {
			svc.Task.Images = []*api.PlatformImage{{Id: image.Id}}
		}
		for _, n := range stack.Networks {
			svc.Task.Networks = append(svc.Task.Networks, n.Name)
		}
		if d.mostly("independent") {
			svc.DependsOn, svc.Placement = nil, nil
		}
		stack.Services, p.Versions[service] = append(stack.Services, svc), oneOf(d, "v1", "v2")
	}
	for _, s := range p.Secrets {
		d.aimSecret(s)
	}
	p.Release, p.BaseRelease = cmp.Or(p.Release, &api.Release{}), d.Stack(name).GetRelease()
	p.Release.Stack, p.Release.Spec, p.Release.BundleHash = name, stack, p.Bundle.GetHash()
}

func (d drawer) aimChanges(c *api.Changes) {
	for _, s := range c.PutSlots {
		d.aimSlot(s, oneOf(d, d.Services()...))
	}
	for _, t := range c.Create {
		slot := oneOf(d, slices.Concat(c.PutSlots, d.SlotsOf(oneOf(d, d.Services()...).GetId()))...)
		t.ServiceId, t.SlotId, t.Version = slot.GetServiceId(), slot.GetId(), slot.GetVersion()
		t.Attempt, t.NodeId = slot.GetAttempts()+1, oneOf(d, "", d.node())
		t.Id = state.TaskID(t.SlotId, t.Attempt)
	}
	for _, t := range c.Change {
		t.Id, t.NodeId = oneOf(d, d.Tasks()...).GetId(), oneOf(d, "", d.node())
	}
	for _, a := range c.Rollouts {
		r := oneOf(d, d.rollouts()...)
		a.Id, a.Generation, a.Seq = r.GetId(), r.GetGeneration(), uint64(len(r.GetJournal()))
		a.Phase = oneOf(d, "", "", api.PhaseRollback)
		a.Outcome = oneOf(d, "", "", "", api.OutcomeSucceeded, api.OutcomePaused, api.OutcomeFailed)
		if a.Begin != nil && d.mostly("waits") {
			a.Begin.Kind, a.Begin.Text, a.Begin.EndedAt = oneOf(d, api.OpWaitSignal, api.OpTraffic), "promote", nil
		}
		for _, s := range a.Slots {
			d.aimSlot(s, d.Service(r.GetServiceId()))
		}
	}
	for _, s := range c.Services {
		job := d.job()
		if s.Id = job.GetId(); s.Run != nil {
			s.Run.Number = job.GetRun().GetNumber() + oneOf[uint64](d, 0, 1)
			s.Run.StartedAt, s.Run.Outcome = job.GetRun().GetStartedAt(), oneOf(d, "", api.OutcomeSucceeded)
		}
	}
	for _, r := range c.Releases {
		open := oneOf(d, d.OpenReleases()...)
		r.Stack, r.Number = open.GetStack(), open.GetNumber()
		r.Phase = oneOf(d, "", "", api.PhaseForward, api.PhaseRollback)
		r.Outcome = oneOf(d, "", "", api.OutcomeSucceeded, api.OutcomeRolledBack, api.OutcomePaused)
		for _, s := range r.Steps {
			s.Service = oneOf(d, open.GetSteps()...).GetService()
			s.State = oneOf(d, api.StepBegun, api.StepDone, api.StepFailed, api.StepRestoring, api.StepRestored)
		}
	}
	for i := range c.DeleteTasks {
		c.DeleteTasks[i] = oneOf(d, "", oneOf(d, d.Tasks()...).GetId())
	}
	c.DeleteServices = append(c.DeleteServices, oneOf(d, d.Services()...).GetId())
	c.DeleteStacks = append(c.DeleteStacks, oneOf(d, d.Stacks()...).GetName())
}

func (d drawer) aimSlot(s *api.Slot, svc *api.Service) {
	s.ServiceId, s.Key, s.Version = svc.GetId(), oneOf(d, "1", "2", "a"), svc.GetVersion()
	s.Id, s.NodeId = state.SlotID(s.ServiceId, s.Key), oneOf(d, "", d.node())
	s.Attempts = d.Slot(s.Id).GetAttempts()
}

func (d drawer) aimVolumes(c *api.ChangeVolumes) {
	c.Put, c.Delete = append(c.Put[:min(len(c.Put), 1)], &api.Volume{})[:1], nil
	v := c.Put[0]
	v.Id, v.Number, v.NodeId = oneOf(d, "app/data", "infra/data"), oneOf[uint64](d, 1, 2), d.node()
	v.Epoch = d.Volume(v.Key()).GetEpoch()
	if other := oneOf(d, d.Volumes()...); other != nil && other.Key() != v.Key() && !d.mostly("kept") {
		c.Delete = append(c.Delete, other)
	}
}
