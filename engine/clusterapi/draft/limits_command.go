package draft

import (
	"maps"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// CheckCommand returns an error if Linux would refuse an operator's command in a task of svc. env has further
// variables, as NAME=VALUE. A task that is beyond a limit already is not checked: its host may have other limits.
func (b *Builder) CheckCommand(v state.View, svc *api.Service, task *api.TaskSpec, args, env []string) error {
	stack := &api.StackSpec{Name: svc.Stack, Secrets: currentRelease(v, v.Stack(svc.Stack)).GetSpec().GetSecrets()}
	// The meter only needs the stack's secrets, to measure their stored values in the task's environment.
	m := newMeter(v, stack)
	if err := m.measureSecrets(v, b.Key); err != nil {
		return err
	}
	// The task's own environment is checked first, and then that with the operator's variables and arguments.
	p := programMeter{meter: m, svc: svc.Spec, task: task, isVerbatim: true}
	envSize := p.checkEnv() // this also adds the variables that are too large to m.excesses
	if envSize > p.execLimit() || len(m.excesses) > 0 {
		return nil
	}
	p.task = &api.TaskSpec{Env: map[string]string{}, Ulimits: task.Ulimits}
	maps.Copy(p.task.Env, task.Env)
	for _, e := range env {
		name, value, _ := strings.Cut(e, "=")
		p.task.Env[name] = value
	}
	p.checkArguments("", "the command", args, p.checkEnv())
	if len(m.excesses) > 0 {
		return invalid("%s", m.excesses[0].problem.Text)
	}
	return nil
}
