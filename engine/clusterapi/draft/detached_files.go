package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/shellwords"
)

// DetachedFiles returns the writable configs whose changes by tasks would be lost, because the release replaces the
// file or a secret in it, or changes the number of replicas, each of which has its own.
func (d *Draft) DetachedFiles(v state.View) (all []*api.DetachedData) {
	running := Running(v, d.Release.Stack)
	for _, old := range running.GetServices() {
		next := spec.Find(d.Release.Spec.Services, old.Name)
		isScaled := next != nil && next.Autoscale == nil && next.Replicas != old.Replicas
		for _, file := range writtenFiles(v, running.Name, old) {
			isReplaced := !slices.Contains(v.WrittenFilesKept(file.task, next.GetTask()), file.path)
			switch {
			case isScaled:
				all = append(all, file.describe("and only that replica has those changes"))
			case isReplaced, getsOtherSecret(running, old, next, file.path):
				all = append(all, file.describe("and would lose those changes"))
			}
		}
	}
	return all
}

// CheckRemovedFiles refuses to remove replicas of services whose tasks have changed files, unless that is accepted.
func CheckRemovedFiles(v state.View, accepted []string, services ...*api.Service) error {
	var all []*api.DetachedData
	for _, svc := range services {
		if svc.Removed {
			continue
		}
		for _, file := range writtenFiles(v, svc.Stack, svc.Spec) {
			all = append(all, file.describe("and would lose those changes"))
		}
	}
	return RefuseRisks(withoutAccepted(emptyDataRisks(all), accepted))
}

// writtenFile is a writable config that a task has changed.
type writtenFile struct {
	service, path string
	task          *api.Task
}

// writtenFiles returns each changed file of a running service once.
func writtenFiles(v state.View, stack string, svc *api.ServiceSpec) (all []writtenFile) {
	if !spec.HasWritableConfig(svc.Task) {
		return nil
	}
	for t := range v.EachTaskOf(spec.ServiceID(stack, svc.Name)) {
		for _, p := range v.WrittenFilesKept(t, svc.Task) {
			if !slices.ContainsFunc(all, func(f writtenFile) bool { return f.path == p }) {
				all = append(all, writtenFile{svc.Name, p, t})
			}
		}
	}
	return all
}

func hasWrittenFiles(v state.View, stack *api.StackSpec) bool {
	return slices.ContainsFunc(stack.GetServices(), func(svc *api.ServiceSpec) bool {
		return len(writtenFiles(v, stack.Name, svc)) > 0
	})
}

// getsOtherSecret reports whether a secret in a service's writable config changes. To a node, that is another file.
func getsOtherSecret(running *api.StackSpec, old, next *api.ServiceSpec, path string) bool {
	config := spec.Find(running.Configs, spec.WritableConfigAt(old.Task, path).Name)
	return slices.ContainsFunc(api.SecretsIn(string(config.GetContent())), func(name string) bool {
		return secretRef(old, name).GetDigest() != secretRef(next, name).GetDigest()
	})
}

func (f writtenFile) describe(loss string) *api.DetachedData {
	return &api.DetachedData{
		Service: f.service, Path: f.path, StartsEmpty: true,
		Text: fmt.Sprintf("%s has changed %s, %s", f.service, f.path, loss),
		Advice: fmt.Sprintf("Fetch them with `orch cp %s FILE`, and merge them into your own file before you go ahead.",
			shellwords.Quote(f.task.SlotId+":"+f.path)),
	}
}
