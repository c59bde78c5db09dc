package builtins

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// stackBuilder collects the values that a stack reaches.
type stackBuilder struct {
	*call
	spec          *api.StackSpec
	services      map[string]*Service
	from          map[string]*Value   // by "KIND NAME": the value that declares it
	secrets       map[string][]*Value // all of the playbook, by name; nil: not collected yet
	hasBadService bool                // a service had errors, which may be the cause of others
}

func (b *stackBuilder) build() {
	b.addServices()
	for _, sp := range b.spec.Services {
		for _, alias := range sp.Aliases {
			if b.services[alias] != nil {
				b.report(sp.Origin, "service %q: the alias %q is taken by service %q", sp.Name, alias, alias)
			}
		}
	}
	for _, sp := range b.spec.Services {
		b.collectObjects(b.services[sp.Name])
	}
	b.addNotifications()
	b.recordObjects()
	b.markOnDemandJobs()
	b.completeBackups()
	spec.Normalize(b.spec)
	if b.hasBadService || b.call.bad {
		return
	}
	b.stopFirstWithoutClients()
	b.refuseOverlappingWriters()
	b.warnAboutLikelyMistakes()
	b.validate()
}

// validate applies the engine's own rules, and reports each problem at the declaration that causes it.
func (b *stackBuilder) validate() {
	var joined interface{ Unwrap() []error }
	if err := spec.Validate(b.spec); errors.As(err, &joined) {
		for _, err := range joined.Unwrap() {
			if p, ok := errors.AsType[spec.Problem](err); ok {
				b.report(p.Origin, "%s", p.Text)
			}
		}
	}
}

// addServices adds the services and jobs to the stack, and reports duplicate names.
func (b *stackBuilder) addServices() {
	all := withVerifyJobs(slices.Concat(get[[]any](b.call, "services"), get[[]any](b.call, "jobs")))
	b.services = make(map[string]*Service, len(all))
	for _, x := range all {
		s := x.(*Service)
		b.run.reach(s)
		b.hasBadService = b.hasBadService || s.bad
		if other := b.services[s.spec.Name]; other == s {
			b.errorf("", "%s %q is listed twice", s.Type(), s.spec.Name)
			continue
		} else if other != nil {
			b.report(s.spec.Origin, "%s %q: that name is taken by the one at %s",
				s.Type(), s.spec.Name, placeOf(other.spec.Origin))
			continue
		}
		b.services[s.spec.Name] = s
		b.spec.Services = append(b.spec.Services, s.spec)
	}
}

// markOnDemandJobs marks the jobs in before and after of rollouts, which run at no other
// time.
func (b *stackBuilder) markOnDemandJobs() {
	for _, s := range b.spec.Services {
		for _, name := range slices.Concat(s.GetUpdate().GetBefore(), s.GetUpdate().GetAfter()) {
			if j := b.services[name]; j != nil && j.isJob() {
				j.spec.Job.OnDemand = true
			}
		}
	}
}

// collectObjects collects the objects that s uses, and checks its URLs.
func (b *stackBuilder) collectObjects(s *Service) {
	b.collectNetworks(s)
	b.collectVolumes(s)
	for _, v := range s.values("secrets") {
		b.collect(v, v.secret())
	}
	for _, v := range s.values("routes") {
		for _, page := range v.spec.(*routeValue).configs {
			b.collect(page, page.config())
		}
		for _, secret := range v.spec.(*routeValue).secrets {
			b.collect(secret, secret.secret())
		}
	}
	for _, v := range s.values("configs") {
		b.run.reach(v)
		for _, file := range configFiles(v) {
			cfg := file.config()
			b.collect(file, cfg)
			b.checkURLs(s, cfg.Origin, fmt.Sprintf("config %q", cfg.Name), string(cfg.Content))
		}
	}
	for _, ref := range s.spec.Task.Secrets {
		if ref.ValueOnly {
			b.collectValueSecret(s, ref.Name)
		}
	}
	for where, env := range environments(s.spec) {
		for k, text := range env {
			if strings.Contains(text, "${orch:") {
				b.checkURLs(s, s.spec.Origin, fmt.Sprintf("%senv[%q]", where, k), text)
			}
		}
	}
}

// collectVolumes adds the volumes that s mounts, and the configs that they start with.
func (b *stackBuilder) collectVolumes(s *Service) {
	for _, mount := range s.values("mounts") {
		volume := mount.volume
		if volume == nil {
			continue // a bind or tmpfs mount
		}
		b.collect(volume, volume.spec.(*api.VolumeSpec))
		if volume.files != nil {
			b.run.reach(volume.files)
			for _, file := range configFiles(volume.files) {
				b.collect(file, file.config())
			}
		}
	}
}

// collectNetworks adds the networks of s. The first container that lists none causes the default network to exist.
func (b *stackBuilder) collectNetworks(s *Service) {
	for _, v := range s.values("networks") {
		n := v.spec.(*api.NetworkSpec)
		if s.spec.Task.Runtime == api.RuntimeProcess && !n.Shared {
			b.run.reach(v) // a process uses its host's network, and is reached on those of its stack
			continue
		}
		b.collect(v, n)
	}
	const defaultNetwork = "network default"
	usesDefault := s.values("networks") == nil && slices.Equal(s.spec.Task.Networks, []string{"default"})
	if usesDefault && b.from[defaultNetwork] == nil {
		net := &api.NetworkSpec{Name: "default", Encrypted: true, Origin: b.origin()}
		b.from[defaultNetwork] = &Value{kind: "network", name: "default", at: b.at, spec: net}
		b.spec.Networks = append(b.spec.Networks, net)
	}
}

// collectValueSecret collects the secret whose value is in a text of s. A placeholder only has the secret's name, so it
// takes every secret() of that name in the run, and collect reports them if they differ.
func (b *stackBuilder) collectValueSecret(s *Service, name string) {
	if b.secrets == nil {
		b.secrets = map[string][]*Value{}
		for _, m := range b.run.made {
			if m.kind == "secret" {
				b.secrets[m.name] = append(b.secrets[m.name], m.value.(*Value))
			}
		}
	}
	for _, v := range b.secrets[name] {
		b.collect(v, v.secret())
	}
	if b.secrets[name] == nil {
		b.report(s.spec.Origin, "service %q: env or a config contains the value of secret %q, "+
			"which no secret() declares", s.spec.Name, name)
	}
}

// collect adds an object to the stack, once.
func (b *stackBuilder) collect(v *Value, m proto.Message) {
	b.run.reach(v)
	key := v.kind + " " + v.name
	if other := b.from[key]; other == v {
		return
	} else if other != nil {
		if !sameSpec(other.message(), m) {
			first := cmp.Or(placeOf(declaredAt(other)), originOf(other.at))
			b.report(declaredAt(v), "%s %q is declared differently at %s", v.kind, v.name, first)
		}
		return
	}
	b.from[key] = v
	switch m := m.(type) {
	case *api.NetworkSpec:
		b.spec.Networks = append(b.spec.Networks, m)
	case *api.VolumeSpec:
		b.spec.Volumes = append(b.spec.Volumes, m)
	case *api.SecretSpec:
		b.spec.Secrets = append(b.spec.Secrets, m)
	case *api.ConfigSpec:
		b.spec.Configs = append(b.spec.Configs, m)
	}
}

func (v *Value) message() proto.Message {
	if c, ok := v.spec.(*content); ok {
		m, _ := c.spec.(proto.Message)
		return m
	}
	m, _ := v.spec.(proto.Message)
	return m
}

func sameSpec(a, b proto.Message) bool { return a != nil && b != nil && len(spec.Diff(a, b)) == 0 }

// checkURLs checks that the services whose addresses s uses are in the stack and
// reachable.
func (b *stackBuilder) checkURLs(s *Service, origin, where, text string) {
	if b.hasBadService {
		return
	}
	for _, u := range api.Urls(text) {
		if spec.IsInOtherStack(u.Service) {
			continue // only the cluster knows it
		}
		target := b.services[u.Service]
		declared := func(p *api.PortSpec) bool { return int(p.Target) == u.Port }
		switch {
		case target == nil:
			b.report(origin, "service %q: %s uses the address of %q, which is not in the stack",
				s.spec.Name, where, u.Service)
		case target.spec.Task.Runtime != s.spec.Task.Runtime && !slices.ContainsFunc(target.spec.Ports, declared):
			b.report(origin, "service %q runs with runtime %q and reaches %q, which runs with %q, only through ports "+
				"that it declares (%s): give %q ports = [%d]",
				s.spec.Name, s.spec.Task.Runtime, u.Service, target.spec.Task.Runtime, where, u.Service, u.Port)
		default:
			b.warnIfNeverWakes(s.spec, target.spec, origin, where)
		}
	}
}

// warn reports a declaration that is allowed, but probably a mistake.
func (b *stackBuilder) warn(origin, format string, args ...any) {
	b.run.Warnings = append(b.run.Warnings, b.problem(origin, fmt.Sprintf(format, args...)))
}

// report reports an error at an origin other than the call of stack().
func (b *stackBuilder) report(origin, format string, args ...any) {
	b.call.bad = true
	b.run.report(b.problem(origin, fmt.Sprintf(format, args...)))
}

func (b *stackBuilder) problem(origin, message string) Problem {
	p := problemAt(origin, message)
	if p.Stack == nil {
		p.Pos = b.at
	}
	return p
}
