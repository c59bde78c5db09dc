package draft

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
)

// Under `docker compose`, the replicas of a service see the same files in a volume. So they get copies = "one" unless
// their file chooses, and so do the tasks of a job. That choice isn't stored in a task, so it restarts none.

// recordsCopies is the command set since which a spec can choose the copies of its data.
const recordsCopies = 12

// defaultsToOneCopy reports whether the tasks of a service use one copy of their data unless the stack chooses.
func defaultsToOneCopy(svc *api.ServiceSpec) bool {
	return svc.Mode == api.ModeJob || isFromCompose(svc)
}

func isFromCompose(svc *api.ServiceSpec) bool {
	return spec.HasYAMLOrigin(svc) || spec.HasComposeSemantics(svc)
}

// settleDefaultCopies gives copies = "one" to the data that such tasks would otherwise split. It leaves out data that
// is split already, or whose tasks can't run on one node: checkUndecidedCopies reports that.
func (c *dataCheck) settleDefaultCopies() {
	if c.view.Cluster().GetVersion() < recordsCopies {
		return
	}
	for _, undecided := range c.nextGroups.Warnings(nil) {
		users := c.nextGroups.Users(undecided.Name)
		if !slices.ContainsFunc(users, c.mayGetOneCopy) {
			continue
		}
		// Try the choice on a copy of the stack, as the default must never be the reason for a refusal.
		trial := *c
		trial.next = proto.CloneOf(c.next)
		chooseOneCopy(trial.next, undecided.Name)
		trial.nextGroups = place.GroupsIn(c.view, trial.next)
		if group := trial.nextGroups.Of(users[0].Service.Name, users[0].Key); group != nil {
			trial.checkGroup(group)
		}
		if len(trial.problems) == 0 {
			chooseOneCopy(c.next, undecided.Name)
			c.nextGroups = place.GroupsIn(c.view, c.next)
		}
	}
}

// mayGetOneCopy reports whether the default applies to a slot. It doesn't if an operator scales a service whose file
// declares one replica, because that may be a database.
func (c *dataCheck) mayGetOneCopy(slot place.Member) bool {
	svc := slot.Service
	if !defaultsToOneCopy(svc) {
		return false
	}
	return svc.Mode == api.ModeJob || c.draft.isRollback || c.hasDeclaredReplicas(svc)
}

// chooseOneCopy sets copies = "one" for the volume or the folder with a name.
func chooseOneCopy(stack *api.StackSpec, name string) {
	for _, svc := range stack.Services {
		for _, m := range svc.Task.GetMounts() {
			if !spec.WritesData(m) || m.Unpinned || spec.SourceOf(stack, svc.Name, m) != name {
				continue
			}
			if m.Type == api.MountBind {
				spec.SetFolderCopies(svc, m, api.CopiesOne)
			} else if vol := spec.DeclaredVolume(stack, m.Source); vol != nil {
				vol.Copies = api.CopiesOne
			}
		}
	}
}

// clearDefaultCopies removes the choices from a stack that only repeat the default.
func clearDefaultCopies(stack *api.StackSpec) {
	for _, svc := range filter(stack.GetServices(), defaultsToOneCopy) {
		for _, m := range svc.GetTask().GetMounts() {
			if spec.CopiesOf(stack, svc, m) != api.CopiesOne {
				continue
			}
			if m.Type == api.MountVolume {
				spec.DeclaredVolume(stack, m.Source).Copies = ""
			} else {
				delete(svc.FolderCopies, m.Target)
			}
		}
	}
}

// UndecidedCopies returns the warnings about data that needs a choice of copies, as far as they need no cluster.
func UndecidedCopies(stack *api.StackSpec) []place.Warning {
	groups := place.GroupsOf(stack)
	hasDefault := func(slot place.Member) bool { return defaultsToOneCopy(slot.Service) }
	return filter(groups.Warnings(nil), func(w place.Warning) bool {
		return !slices.ContainsFunc(groups.Users(w.Name), hasDefault)
	})
}
