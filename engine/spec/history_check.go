package spec

import (
	"cmp"
	"fmt"
	"slices"

	"orch/engine/api"
)

// checkHistories checks the volumes that are declared as histories.
func (v *validator) checkHistories() {
	for _, vol := range v.spec.Volumes {
		if why := WhyHistoryIsInvalid(v.spec, vol); why != "" {
			v.problem(vol.Origin, "volume %q can't be a history: %s", Shown(vol.Name), why)
		}
	}
}

// WhyHistoryIsInvalid returns what is wrong with the history that a volume declares, or "".
func WhyHistoryIsInvalid(stack *api.StackSpec, vol *api.VolumeSpec) string {
	// `orch service rm` leaves the volumes of a service declared.
	if vol.History == nil || !isMounted(stack, vol.Name) {
		return ""
	}
	return cmp.Or(whyNotReplayable(vol), whyServicesHarmHistory(stack, vol), whyNotRecordable(stack, vol))
}

func isMounted(stack *api.StackSpec, volume string) bool {
	return slices.ContainsFunc(stack.Services, func(s *api.ServiceSpec) bool { return Mounts(s.Task, volume) })
}

// whyNotReplayable returns what is wrong with a history's own volume and commands, or "".
func whyNotReplayable(vol *api.VolumeSpec) string {
	if why := whyNotCopyable(vol); why != "" {
		return why
	}
	switch h := vol.History; {
	case api.PerTask(vol.Name) || vol.Replica || vol.Copies == api.CopiesPerNode:
		return `a history has one copy, so leave out values of task in its name, replica and copies = "per_node"`
	case vol.Backup == nil:
		return "a replay starts from its backup; add backup = backup(...), or leave out history"
	case vol.Backup.Consistency == api.ConsistencyDump:
		return `a replay needs its files; back it up with consistency "live", "pause" or "stop" instead of a dump`
	case len(h.Spans) == 0 || len(h.Replay) == 0:
		return "spans and replay each need a command"
	case hasPlaceholder(h.Spans) || hasPlaceholder(h.Replay):
		return placeholdersInCommands
	}
	return ""
}

// whyServicesHarmHistory returns what is wrong with the way in which services use a history, or "".
func whyServicesHarmHistory(stack *api.StackSpec, vol *api.VolumeSpec) string {
	var writers []*api.ServiceSpec
	for _, s := range stack.Services {
		if slices.Contains(s.GetUpdate().GetSnapshot(), vol.Name) {
			return fmt.Sprintf("a rollback would shorten it; remove it from the snapshot of service %q", s.Name)
		}
		if slices.Contains(writtenVolumes(s), vol.Name) {
			writers = append(writers, s)
		}
	}
	if len(writers) != 1 {
		return fmt.Sprintf("exactly one service must write to it, not %d; others may mount it with read_only = True",
			len(writers))
	}
	switch writer := writers[0]; {
	case writer.Mode != api.ModeReplicated || MaxReplicas(writer) > 1:
		return fmt.Sprintf("%q writes to it, so that must be a service with one replica", writer.Name)
	case Mounts(writer.Task, vol.History.Of) && vol.History.Of != vol.Name:
		// The two volumes would always share a node, and a restore would stop the service that it needs.
		return fmt.Sprintf("service %q also mounts %q, so the two would be lost together; give the history its "+
			"own service", writer.Name, Shown(vol.History.Of))
	}
	return ""
}

// whyNotRecordable returns what is wrong with the volume whose changes a history records, or "".
func whyNotRecordable(stack *api.StackSpec, vol *api.VolumeSpec) string {
	of := DeclaredVolume(stack, vol.History.Of)
	name := Shown(vol.History.Of)
	switch {
	case of == nil:
		return fmt.Sprintf("it records volume %q, which no service of the stack mounts", name)
	case of.Name == vol.Name:
		return "it would record itself; name the volume with the data in history(of = ...)"
	case whyNotCopyable(of) != "":
		return fmt.Sprintf("orch can't restore volume %q: %s", name, whyNotCopyable(of))
	}
	first := Data{Name: of.Name}.NameInSlot("1")
	if api.PerTask(first) || of.Copies == api.CopiesPerNode {
		return fmt.Sprintf("it can't record all copies of %q; give that volume one copy, or one for each slot", name)
	}
	if of.Backup == nil && isMounted(stack, of.Name) {
		return fmt.Sprintf("volume %q needs its own backup too, for the times that the history lacks", name)
	}
	for _, other := range Histories(stack) {
		if other.Volume == first {
			return fmt.Sprintf("volume %q is a history itself; name the volume with the data", name)
		}
		if other.Of == first && other.Volume != vol.Name {
			return fmt.Sprintf("volume %q already has the history %q; keep one of them", name, other.Volume)
		}
	}
	return ""
}
