package draft

import (
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
	"orch/engine/volume/rename"
)

// Held returns what a row's node says about its copy right now, or nil if that is unknown. It also gets the
// VolumeQuery.candidates, as rows that don't exist.
type Held func(row *api.Volume) *api.HostVolume

// mountCheck compares what services have at their mounts with what a release gives them there.
type mountCheck struct {
	view       state.View
	ledger     *place.Ledger
	names      *rename.Names
	held       Held
	old, next  *api.StackSpec
	isRollback bool
	isBlind    bool // the caller must not learn which paths the nodes have
}

// detachment is data that leaves a mount.
type detachment struct {
	service     *api.ServiceSpec
	target      string
	source      string // of the mount before the release, if that is known
	rows        []*api.Volume
	instead     *api.Mount // what is at the target after the release, or nil
	movedTo     string     // another target that has the data after the release, or ""
	isRemoved   bool       // the service is
	isUnpinned  bool       // the source stays, but tasks may run on other nodes
	isElsewhere bool       // the source stays, but the service may not run where its copy is
	isNowFolder bool       // a folder of configs takes the place of a volume
	startsEmpty bool
	emptyKeys   []string // of the slots that start empty, if others don't
}

// Detached returns the data that services have at their mounts, and no longer have there once the draft is committed.
// It goes by specs and rows, not by tasks, so it also covers jobs and services that are stopped or asleep.
func (d *Draft) Detached(v state.View, held Held) (all []*api.DetachedData) {
	c := &mountCheck{
		view: v, ledger: place.NewLedger(v), held: held, old: Running(v, d.Release.Stack), next: d.Release.Spec,
		names: d.names, isRollback: d.isRollback, isBlind: d.blind,
	}
	add := func(x detachment) {
		if len(x.rows) > 0 {
			all = append(all, c.describe(x))
		}
	}
	added := slices.DeleteFunc(slices.Clone(c.next.Services), func(svc *api.ServiceSpec) bool {
		return spec.Find(c.old.GetServices(), svc.Name) != nil
	})
	for _, svc := range c.old.GetServices() {
		for _, m := range svc.Task.GetMounts() {
			if next := c.successor(svc, m, added); next != nil {
				add(c.changed(svc, next, m))
			} else {
				add(c.removed(svc, m))
			}
		}
	}
	for _, svc := range added {
		add(c.returned(svc))
	}
	if c.old == nil && len(all) == 0 {
		for _, x := range c.leftBehind() {
			add(x)
		}
	}
	for _, svc := range c.next.Services {
		all = append(all, c.covered(svc)...)
		for _, m := range svc.Task.GetMounts() {
			add(c.leftByGlobal(svc, m))
		}
	}
	return slices.DeleteFunc(all, func(x *api.DetachedData) bool { return d.unwritten[mountPlace{x.Service, x.Path}] })
}

// EmptyStarts returns the entries that an operator has to confirm.
func EmptyStarts(all []*api.DetachedData) []*api.DetachedData {
	return slices.DeleteFunc(slices.Clone(all), func(d *api.DetachedData) bool { return !d.StartsEmpty })
}

// successor returns the service that takes over a mount, or nil. If the release drops the mount's service, it may have
// renamed it to one of those that it adds: preferably one with the same source, otherwise one with a similar target.
func (c *mountCheck) successor(svc *api.ServiceSpec, m *api.Mount, added []*api.ServiceSpec) *api.ServiceSpec {
	best, highest := spec.Find(c.next.Services, svc.Name), 0
	if best != nil {
		return best
	}
	for _, other := range added {
		for _, o := range other.Task.GetMounts() {
			rank := 0
			if c.isSameSource(svc, m, other, o) {
				rank += 3
			}
			switch at, target := path.Clean(o.Target), path.Clean(m.Target); {
			case o.ReadOnly != m.ReadOnly:
			case at == target:
				rank += 2
			case spec.Overlap(at, target):
				rank++
			}
			if rank > highest {
				best, highest = other, rank
			}
		}
	}
	return best
}

// changed returns what a mount of a service loses when the service becomes next.
func (c *mountCheck) changed(svc, next *api.ServiceSpec, m *api.Mount) detachment {
	x := detachment{service: next, target: path.Clean(m.Target), source: m.Source}
	if x.instead = mountAt(next.Task, x.target); x.instead != nil && c.isSameSource(svc, m, next, x.instead) {
		if x = c.unpinned(x, svc, m); len(x.rows) == 0 && next.Name != svc.Name {
			x = c.outOfReach(x, svc, m)
		}
		return x
	}
	remaining, keys := c.keysOf(next), c.keysToCompare(svc, m, x.instead)
	for _, key := range keys {
		gets := c.rowsAt(c.next, next, x.instead, key)
		remains := svc.Mode != next.Mode || slices.Contains(remaining, key)
		isFilled := sync.OnceValue(func() bool { return len(gets) == 0 && c.isFilled(next, x.instead, key) })
		for _, row := range c.rowsAt(c.old, svc, m, key) {
			if slices.Contains(gets, row) || c.isAliasOf(x.instead, row) || !c.mayHaveData(row) {
				continue
			}
			if !slices.Contains(x.rows, row) {
				x.rows = append(x.rows, row)
			}
			isReplaced := isFilled() || slices.ContainsFunc(gets, func(o *api.Volume) bool {
				return c.hasData(o) && (next.Mode != api.ModeGlobal || o.NodeId == row.NodeId)
			})
			if !isReplaced && (remains || next.Mode == api.ModeGlobal) && !slices.Contains(x.emptyKeys, key) {
				x.startsEmpty, x.emptyKeys = true, append(x.emptyKeys, key)
			}
		}
	}
	if len(x.emptyKeys) == len(keys) || len(remaining) == 1 {
		x.emptyKeys = nil
	}
	for _, o := range next.Task.GetMounts() {
		if c.isSameSource(svc, m, next, o) {
			x.movedTo = path.Clean(o.Target)
		}
	}
	switch {
	case x.movedTo != "" && mentions(next.Task, x.movedTo) && !mentions(svc.Task, x.movedTo): // the program follows
		x.startsEmpty = false
	case m.FromImage && !next.Task.GetKeepImageVolumes() && !hasFileAt(next.Task, x.target): // it may still write there
	case x.instead == nil && c.becomesFolder(m, next):
		x.isNowFolder = true
	case x.instead == nil && (m.ReadOnly || c.isRollback || hasFileAt(next.Task, x.target)): // it expects no data there
		x.startsEmpty = false
	}
	return x
}

// becomesFolder reports whether next has a whole folder of configs in the place of a read-only volume whose data didn't
// come from such a folder.
func (c *mountCheck) becomesFolder(m *api.Mount, next *api.ServiceSpec) bool {
	isThere := func(f *api.FileRef) bool { return f.Folder == path.Clean(m.Target) }
	return m.Type == api.MountVolume && m.ReadOnly && !c.isRollback &&
		len(spec.DeclaredVolume(c.old, m.Source).GetFiles()) == 0 && slices.ContainsFunc(next.Task.Configs, isThere)
}

// outOfReach completes x if a service that takes the place of svc may not run on a node where svc has its copy. Under
// the same name, dataCheck.stays refuses that.
func (c *mountCheck) outOfReach(x detachment, svc *api.ServiceSpec, m *api.Mount) detachment {
	if svc.Mode == api.ModeGlobal || x.service.Mode == api.ModeGlobal {
		return x
	}
	isReached := false
	for _, key := range c.keysToCompare(svc, m, x.instead) {
		for _, row := range c.rowsAt(c.old, svc, m, key) {
			switch n := c.view.Node(row.NodeId); {
			case n == nil:
			case spec.Fits(x.service, n):
				isReached = isReached || c.hasData(row)
			case c.hasSlotOf(row, svc) && c.mayHaveData(row):
				x.rows, x.isElsewhere = append(x.rows, row), true
			}
		}
	}
	x.startsEmpty = x.isElsewhere && !isReached
	return x
}

// leftByGlobal returns the data that nothing would use, because a global service may only run on nodes without any. Its
// tasks never wait for the copies of other nodes, whatever has had them before.
func (c *mountCheck) leftByGlobal(svc *api.ServiceSpec, m *api.Mount) detachment {
	x := detachment{service: svc, target: path.Clean(m.Target), instead: m, isElsewhere: true, startsEmpty: true}
	old := spec.Find(c.old.GetServices(), svc.Name)
	isUnchanged := old.GetMode() == api.ModeGlobal &&
		slices.Equal(old.Placement.GetConstraints(), svc.Placement.GetConstraints())
	if svc.Mode != api.ModeGlobal || m.ReadOnly || isUnchanged {
		return x
	}
	for _, row := range c.rowsAt(c.next, svc, m, "1") {
		switch n := c.view.Node(row.NodeId); {
		case n != nil && spec.Fits(svc, n) && c.hasData(row):
			return detachment{}
		case n != nil && spec.Fits(svc, n), row.PerNode && row.Kind == api.VolumeFolder: // that is its host's
		case c.mayHaveData(row):
			x.rows = append(x.rows, row)
		}
	}
	others := slices.DeleteFunc(slices.Clone(c.next.Services), func(o *api.ServiceSpec) bool { return o == svc })
	x.rows = c.unmounted(&api.StackSpec{Name: c.next.Name, Volumes: c.next.Volumes, Services: others}, x.rows)
	return x
}

func (c *mountCheck) hasSlotOf(row *api.Volume, svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(row.Slots, func(slot string) bool {
		return strings.HasPrefix(slot, spec.ServiceID(c.next.Name, svc.Name)+".")
	})
}

// removed returns the data at a mount of a service that the release drops, unless other services go on using it.
func (c *mountCheck) removed(svc *api.ServiceSpec, m *api.Mount) detachment {
	x := detachment{service: svc, target: path.Clean(m.Target), isRemoved: true}
	for _, key := range c.keysToCompare(svc, m, nil) {
		x.rows = append(x.rows, c.rowsAt(c.old, svc, m, key)...)
	}
	x.rows = slices.DeleteFunc(c.unmounted(c.next, x.rows), func(row *api.Volume) bool { return !c.mayHaveData(row) })
	return x
}

// returned returns the data that a new service had before it or its stack was removed, if it now writes to something
// that has never existed instead. Only the rows remember it, and they don't know its targets.
func (c *mountCheck) returned(svc *api.ServiceSpec) detachment {
	x := detachment{service: svc}
	var fresh []*api.Mount
	data := spec.DataOf(c.next, spec.FoldersOf(nil), svc.Name, svc.Task)
	for _, m := range slices.Backward(svc.Task.GetMounts()) {
		isWritten := func(d spec.Data) bool { return d.Writes && d.Name == spec.SourceOf(c.next, svc.Name, m) }
		exists := func(key string) bool { return len(c.rowsAt(c.next, svc, m, key)) > 0 }
		if slices.ContainsFunc(data, isWritten) && !slices.ContainsFunc(c.keysToCompare(svc, m, nil), exists) {
			x.instead, x.target, fresh = m, path.Clean(m.Target), append(fresh, m)
		}
	}
	if x.instead == nil {
		return x
	}
	for _, row := range c.view.VolumesOf(c.next.Name) {
		if !row.InTrash() && row.OnRemove != api.OnRemoveDelete && c.hasSlotOf(row, svc) &&
			!c.isAliasOf(x.instead, row) && c.mayHaveData(row) {
			x.rows = append(x.rows, row)
		}
	}
	if x.rows = c.unmounted(c.old, c.unmounted(c.next, x.rows)); len(x.rows) == 0 {
		return x
	}
	for _, m := range fresh {
		for _, key := range c.keysToCompare(svc, m, nil) {
			if !c.isFilled(svc, m, key) {
				x.instead, x.target, x.startsEmpty = m, path.Clean(m.Target), true
			}
		}
	}
	return x
}

// leftBehind returns the data of a removed stack that the release doesn't mount, by the service that had it. Whether a
// new service has taken its place is unknown, so this needs no confirmation.
func (c *mountCheck) leftBehind() (all []detachment) {
	for _, row := range c.unmounted(c.next, slices.Clone(c.view.VolumesOf(c.next.Name))) {
		if row.InTrash() || row.OnRemove == api.OnRemoveDelete || len(row.Slots) == 0 || !c.mayHaveData(row) {
			continue
		}
		_, slot := spec.SplitServiceID(row.Slots[0])
		name, _, _ := strings.Cut(slot, ".")
		if i := slices.IndexFunc(all, func(x detachment) bool { return x.service.Name == name }); i >= 0 {
			all[i].rows = append(all[i].rows, row)
		} else if spec.Find(c.next.Services, name) == nil {
			gone := &api.ServiceSpec{Name: name}
			all = append(all, detachment{service: gone, rows: []*api.Volume{row}, isRemoved: true})
		}
	}
	return all
}

// mountAt returns what a task has at a clean path, or nil. That may be a part of a folder that it mounts further up.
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

// mentions reports whether the command or the environment of a task has a path, or one below it.
func mentions(t *api.TaskSpec, target string) bool {
	text := strings.Join(slices.Concat(t.Entrypoint, t.Command, slices.Collect(maps.Values(t.Env))), " ")
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n\"'=:;,", r) })
	return slices.ContainsFunc(words, func(w string) bool { return spec.Inside(path.Clean(w)+"/", target) })
}

// hasFileAt reports whether a task has a config or a secret at a path.
func hasFileAt(t *api.TaskSpec, target string) bool {
	return slices.ContainsFunc(slices.Concat(t.Configs, t.Secrets), func(f *api.FileRef) bool {
		return path.Clean(f.Path) == target || f.Folder == target
	})
}
