package spec

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// History is a volume that records the changes of another one; see api.HistorySpec.
type History struct {
	Volume  string // name
	Of      string // name of the other volume; if each slot has its own, of the first slot's
	Service string // name of the service that writes the history
	// Commands is nil for the archive of postgres(), whose commands are part of the engine.
	Commands *api.HistorySpec
}

// Histories returns the histories of a stack, which may be nil.
func Histories(stack *api.StackSpec) (all []History) {
	for _, svc := range stack.GetServices() {
		if svc.Mode == api.ModeJob {
			continue
		}
		for _, name := range writtenVolumes(svc) {
			commands := DeclaredVolume(stack, name).GetHistory()
			of := commands.GetOf()
			if commands == nil {
				of = archivedByPostgres(stack, svc, name)
			}
			if of != "" {
				first := Data{Name: of}.NameInSlot("1")
				all = append(all, History{Volume: name, Of: first, Service: svc.Name, Commands: commands})
			}
		}
	}
	return all
}

func writtenVolumes(svc *api.ServiceSpec) (names []string) {
	for _, m := range svc.GetTask().GetMounts() {
		if m.Type == api.MountVolume && !m.ReadOnly {
			names = append(names, m.Source)
		}
	}
	return names
}

// archivedByPostgres returns the name of the database's volume if a service and its volume are the archive of
// postgres(), or else "". The library doesn't declare its history: that would change the plan of every playbook with an
// archive, and leave the stacks that are already deployed without protection.
func archivedByPostgres(stack *api.StackSpec, archive *api.ServiceSpec, volume string) string {
	folder := archive.Task.Env["ORCH_PG_ARCHIVE"] // the servers have their volume at the same path
	if !slices.Contains(archive.Task.Command, "/opt/orch/archive/receive.sh") || volumeAt(archive, folder) != volume {
		return ""
	}
	servers, isNamedAfterServers := strings.CutSuffix(archive.Name, "-archive")
	for _, svc := range stack.Services {
		if isNamedAfterServers && svc.Name == servers {
			return volumeAt(svc, folder)
		}
	}
	return ""
}

// volumeAt returns the name of the volume that a service mounts at a path, or "".
func volumeAt(svc *api.ServiceSpec, path string) string {
	for _, m := range svc.GetTask().GetMounts() {
		if m.Type == api.MountVolume && m.Target == path {
			return m.Source
		}
	}
	return ""
}
