package draft

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// isRollbackRelease reports whether an operator has made a release to roll back its stack, or one of its services.
func isRollbackRelease(r *api.Release) bool { return r.Repeats > 0 || len(r.Origins) > 0 }

// hasEndedWithoutSuccess reports whether a release has failed, or was rolled back or superseded. r may be nil.
func hasEndedWithoutSuccess(r *api.Release) bool {
	return r.GetOutcome() != "" && r.Outcome != api.OutcomeSucceeded
}

// serviceIn returns a release's spec of a service, or nil.
func serviceIn(r *api.Release, name string) *api.ServiceSpec {
	return spec.Find(r.GetSpec().GetServices(), name)
}

// taskOf returns the task of a stack's service, or nil.
func taskOf(stack *api.StackSpec, service string) *api.TaskSpec {
	return spec.Find(stack.GetServices(), service).GetTask()
}

// programsOf returns a service and its sidecars, as in spec.Programs.
func programsOf(services ...*api.ServiceSpec) []*api.ServiceSpec {
	return spec.Programs(&api.StackSpec{Services: services}).Services
}

// serviceOf returns the name of the service that a program belongs to. For the sidecar "web/proxy", that is "web".
func serviceOf(program *api.ServiceSpec) string {
	name, _, _ := strings.Cut(program.Name, "/")
	return name
}

// mountAt returns the mount that a task has at a clean path, or nil. A path inside a bind mount gets a made-up mount:
// if /srv is bound to /app, then /app/data has the source /srv/data. A path inside a volume or a tmpfs gives nil.
func mountAt(t *api.TaskSpec, target string) *api.Mount {
	var outer *api.Mount
	for _, m := range t.GetMounts() {
		if at := path.Clean(m.Target); at == target {
			return m
		} else if spec.Inside(target, at) && len(m.Target) > len(outer.GetTarget()) {
			outer = m
		}
	}
	if outer.GetType() != api.MountBind {
		return nil
	}
	source := path.Join(outer.Source, strings.TrimPrefix(target, path.Clean(outer.Target)))
	return &api.Mount{Type: api.MountBind, Source: source, Target: target, Origin: outer.Origin}
}

// hasFileAt reports whether a task has a config or a secret at a path.
func hasFileAt(t *api.TaskSpec, target string) bool {
	return slices.ContainsFunc(slices.Concat(t.Configs, t.Secrets), func(f *api.FileRef) bool {
		return path.Clean(f.Path) == target || f.Folder == target
	})
}

// isNewVersion reports whether next needs other tasks than running, which is nil for a new service.
func isNewVersion(running, next *api.TaskSpec) bool {
	return running == nil || spec.Version(running) != spec.Version(next)
}

// isAtOrBelow reports whether a clean path is another one, or inside it.
func isAtOrBelow(inner, outer string) bool {
	return inner == outer || strings.HasPrefix(inner, strings.TrimSuffix(outer, "/")+"/")
}

func fileAt(files []*api.FileRef, name string) *api.FileRef {
	for _, f := range files {
		if f.Path == name {
			return f
		}
	}
	return nil
}
