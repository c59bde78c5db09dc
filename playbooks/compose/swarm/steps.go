package swarm

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"orch/internal/shellwords"
	"orch/playbooks/compose"
)

// Steps returns what to do to take over the stack with its playbook, which is in a file, as text for people.
func (s *Stack) Steps(p *compose.Playbook, file string) string {
	var b strings.Builder
	step := 0
	begin := func(format string, args ...any) {
		step++
		fmt.Fprintf(&b, "  %d. %s\n", step, fmt.Sprintf(format, args...))
	}
	fmt.Fprintf(&b, "To take over the stack %s:\n", s.Name)
	begin("Form a cluster of the same hosts: `orch bootstrap` or `orch cluster init`, beside the Swarm.")
	for _, l := range s.Labels {
		fmt.Fprintf(&b, "       orch node label %s %s\n", quote(l.Node), quote(l.Name+"="+l.Value))
	}
	if secrets := s.secrets(); len(secrets) > 0 {
		begin("Copy its secrets, each on a node that runs a task with it:")
		for _, x := range secrets {
			on := ""
			if x.Node != "" {
				on = "  # on " + x.Node
			}
			fmt.Fprintf(&b, "       docker exec $(docker ps -qf label=com.docker.swarm.service.name=%s | head -n 1) "+
				"cat %s | orch secret create %s -%s\n", quote(x.Service), quote(x.Path), quote(x.Name), on)
		}
	}
	if secrets := s.inEnvironment(p.Secrets); len(secrets) > 0 {
		begin("Create secrets from the passwords in its services' environment:")
		for _, x := range secrets {
			if x.whole && plainName.MatchString(x.variable) {
				fmt.Fprintf(&b, "       docker service inspect -f "+
					"'{{range .Spec.TaskTemplate.ContainerSpec.Env}}{{println .}}{{end}}' %s | "+
					"sed -n 's/^%s=//p' | orch secret create %s -\n", quote(x.Service), x.variable, quote(x.Name))
			} else {
				fmt.Fprintf(&b, "       orch secret create %s -  # the password in %q of %s\n",
					quote(x.Name), x.variable, x.Service)
			}
		}
	}
	var scaled, removed, ports []string
	for _, x := range s.Services {
		switch exclusive := x.Writes || len(x.Own) > 0; {
		case exclusive && x.Global:
			removed = append(removed, quote(x.Name))
		case exclusive:
			scaled = append(scaled, quote(x.Name+"=0"))
		}
		for _, p := range x.Ports {
			ports = append(ports, strconv.Itoa(p))
		}
	}
	if len(scaled)+len(removed) > 0 {
		begin("Stop the services that can't run in both clusters (they write to their nodes or publish host ports):")
	}
	if len(scaled) > 0 {
		fmt.Fprintf(&b, "       docker service scale %s\n", strings.Join(scaled, " "))
	}
	if len(removed) > 0 {
		fmt.Fprintf(&b, "       docker service rm %s\n", strings.Join(removed, " "))
	}
	after, both := "", ""
	if len(s.After) > 0 {
		after = " after " + strings.Join(s.After, ", ") + ", whose networks it joins"
	}
	if len(scaled)+len(removed) < len(s.Services) {
		both = " The other services then run in both clusters."
	}
	begin("Deploy it%s.%s", after, both)
	fmt.Fprintf(&b, "       orch deploy %s\n       orch import swarm --check %s\n", quote(file), quote(s.Name))
	begin("Remove it from the Swarm%s:", freeing(ports))
	if s.Name == Alone {
		var names []string
		for _, x := range s.Services {
			names = append(names, quote(x.Name))
		}
		fmt.Fprintf(&b, "       docker service rm %s\n", strings.Join(names, " "))
	} else {
		fmt.Fprintf(&b, "       docker stack rm %s\n", quote(s.Name))
	}
	return b.String()
}

func freeing(ports []string) string {
	switch len(ports) {
	case 0:
		return ""
	case 1:
		return ", whose port " + ports[0] + " orch then takes over"
	}
	return ", whose ports " + strings.Join(ports, ", ") + " orch then takes over"
}

// plainName matches the names of variables that a shell and sed take as they are.
var plainName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// inEnvironment returns the secrets of a playbook that are variables of services in the Swarm, or parts of some.
func (s *Stack) inEnvironment(all []compose.Secret) (found []Secret) {
	for _, x := range all {
		best := Secret{}
		for _, info := range s.Services {
			for _, e := range field[[]any](s.Project.Model, "services", info.short, "environment") {
				variable, value, _ := strings.Cut(e.(string), "=")
				whole := value == x.Value
				if x.Value != "" && strings.Contains(value, x.Value) && (best.Name == "" || whole && !best.whole) {
					best = Secret{Name: x.Name, Service: info.Name, variable: variable, whole: whole}
				}
			}
		}
		if best.Name != "" {
			found = append(found, best)
		}
	}
	return found
}

// secrets returns each secret once.
func (s *Stack) secrets() (all []Secret) {
	for _, x := range s.Secrets {
		if !slices.ContainsFunc(all, func(o Secret) bool { return o.Name == x.Name }) {
			all = append(all, x)
		}
	}
	return all
}

// quote is needed for every name and path, because those in a Swarm may have any character.
var quote = shellwords.Quote
