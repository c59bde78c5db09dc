package swarm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"orch/internal/lazyregexp"
	"orch/internal/shellwords"
	"orch/playbooks/compose"
)

// Steps returns what to do to take over the stack with its playbook, which is in a file, as text for people.
func (s *Stack) Steps(p *compose.Playbook, file string) string {
	list := &stepList{}
	fmt.Fprintf(&list.text, "To take over the stack %s:\n", s.Name)
	list.formCluster(s.Labels)
	list.copySecrets(s.secrets())
	list.createSecrets(s.inEnvironment(p.Secrets))
	stopped := list.stopExclusive(s.Services)
	list.deploy(s, file, stopped)
	list.removeFromSwarm(s)
	return list.text.String()
}

// stepList writes numbered steps, each with its shell commands.
type stepList struct {
	text  strings.Builder
	count int
}

func (l *stepList) step(format string, args ...any) {
	l.count++
	fmt.Fprintf(&l.text, "  %d. %s\n", l.count, fmt.Sprintf(format, args...))
}

func (l *stepList) command(format string, args ...any) {
	fmt.Fprintf(&l.text, "       %s\n", fmt.Sprintf(format, args...))
}

func (l *stepList) formCluster(labels []NodeLabel) {
	l.step("Form a cluster of the same hosts: `orch bootstrap` or `orch cluster init`, beside the Swarm.")
	for _, label := range labels {
		l.command("orch node label %s %s", quote(label.Node), quote(label.Name+"="+label.Value))
	}
}

func (l *stepList) copySecrets(secrets []Secret) {
	if len(secrets) == 0 {
		return
	}
	l.step("Copy its secrets, each on a node that runs a task with it:")
	for _, x := range secrets {
		on := ""
		if x.Node != "" {
			on = "  # on " + x.Node
		}
		l.command("docker exec $(docker ps -qf label=com.docker.swarm.service.name=%s | head -n 1) "+
			"cat %s | orch secret create %s -%s", quote(x.Service), quote(x.Path), quote(x.Name), on)
	}
}

func (l *stepList) createSecrets(secrets []Secret) {
	if len(secrets) == 0 {
		return
	}
	l.step("Create secrets from the passwords in its services' environment:")
	for _, x := range secrets {
		if x.whole && plainName.MatchString(x.variable) {
			l.command("docker service inspect -f "+
				"'{{range .Spec.TaskTemplate.ContainerSpec.Env}}{{println .}}{{end}}' %s | "+
				"sed -n 's/^%s=//p' | orch secret create %s -", quote(x.Service), x.variable, quote(x.Name))
		} else {
			l.command("orch secret create %s -  # the password in %q of %s", quote(x.Name), x.variable, x.Service)
		}
	}
}

// stopExclusive adds the step for the services that can't run twice, and returns their number.
func (l *stepList) stopExclusive(services []Service) int {
	var scaled, removed []string
	for _, x := range services {
		if !x.Writes && len(x.HostPorts) == 0 {
			continue
		}
		if x.Global { // Docker can't scale it
			removed = append(removed, quote(x.Name))
		} else {
			scaled = append(scaled, quote(x.Name+"=0"))
		}
	}
	stopped := len(scaled) + len(removed)
	if stopped > 0 {
		l.step("Stop the services that can't run in both clusters (they write to their nodes or publish host ports):")
	}
	if len(scaled) > 0 {
		l.command("docker service scale %s", strings.Join(scaled, " "))
	}
	if len(removed) > 0 {
		l.command("docker service rm %s", strings.Join(removed, " "))
	}
	return stopped
}

func (l *stepList) deploy(s *Stack, file string, stopped int) {
	var after, both string
	if len(s.After) > 0 {
		after = " after " + strings.Join(s.After, ", ") + ", whose networks it joins"
	}
	if stopped < len(s.Services) {
		both = " The other services then run in both clusters."
	}
	l.step("Deploy it%s.%s", after, both)
	l.command("orch deploy %s", quote(file))
	l.command("orch import swarm --check %s", quote(s.Name))
}

func (l *stepList) removeFromSwarm(s *Stack) {
	var names, ports []string
	for _, x := range s.Services {
		names = append(names, quote(x.Name))
		for _, port := range x.Ports {
			ports = append(ports, strconv.Itoa(port))
		}
	}
	l.step("Remove it from the Swarm%s:", takenPortsClause(ports))
	if s.Name == Alone {
		l.command("docker service rm %s", strings.Join(names, " "))
	} else {
		l.command("docker stack rm %s", quote(s.Name))
	}
}

func takenPortsClause(ports []string) string {
	switch len(ports) {
	case 0:
		return ""
	case 1:
		return ", whose port " + ports[0] + " orch then takes over"
	}
	return ", whose ports " + strings.Join(ports, ", ") + " orch then takes over"
}

// plainName matches the names of variables that a shell and sed take as they are.
var plainName = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]*$`)

// inEnvironment returns the secrets of a playbook that are variables of services in the Swarm, or parts of some.
func (s *Stack) inEnvironment(all []compose.Secret) (found []Secret) {
	for _, x := range all {
		best := Secret{}
		for _, info := range s.Services {
			for _, e := range field[[]any](s.Project.Model, "services", info.short, "environment") {
				variable, value, _ := strings.Cut(e.(string), "=")
				if x.Value == "" || !strings.Contains(value, x.Value) {
					continue
				}
				// A variable that has nothing but the password is best, because a command can copy it.
				whole := value == x.Value
				if best.Name == "" || (whole && !best.whole) {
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
