package compose

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// storage is what all services mount, and what the cluster has of that from earlier runs.
type storage struct {
	stores       []*store
	folders      map[string]*store // by path
	anonymous    map[[2]string]*store
	writtenBelow map[string][]*store // by the paths that they are in
	images       map[string]string   // by service
	targets      map[mountPlace]bool
	declared     map[string]bool     // names of the project's own volumes
	named        map[string]bool     // those that a service mounts
	owners       map[string][]*store // by the name of their volume

	before   map[mountPlace]*api.Mount
	deployed map[string]*api.ServiceSpec
	users    map[string][]string // as Target.Volumes, and those of the deployed stack
	special  map[string]bool     // deployed volumes that only a declaration can have made
}

// mountPlace is where something is mounted: a service of the stack, and a clean path in its tasks.
type mountPlace struct{ service, target string }

// storage looks at the mounts of all services, once. The kind of one mount depends on the others of its path.
func (im *importer) storage() *storage {
	if im.stored != nil {
		return im.stored
	}
	st := &storage{
		folders: map[string]*store{}, anonymous: map[[2]string]*store{}, writtenBelow: map[string][]*store{},
		targets: map[mountPlace]bool{}, declared: map[string]bool{}, named: map[string]bool{},
		owners: map[string][]*store{}, images: map[string]string{},
	}
	im.stored = st
	st.readTarget(im.options.Target)
	for name := range mapOf(im.model["volumes"]) {
		st.declared[im.declaredName(name)] = true
	}
	settled := map[string]bool{} // declared volumes that are mounted where they were
	for _, s := range im.services {
		mounts := im.inherited(s, map[*service][]mounted{})
		for _, x := range listOf(s.node["volumes"]) {
			mounts = append(mounts, im.mounted(s, x))
		}
		for _, m := range mounts {
			at := m.place
			st.targets[at] = true
			switch {
			case s.replaced:
			case m.path != "" || m.isAnonymous():
				st.add(m)
			case m.kind == "volume":
				name := im.declaredName(m.value)
				st.named[name] = true
				settled[name] = settled[name] || st.before[at].GetSource() == name
			}
		}
	}
	for _, d := range st.stores {
		im.keepDeployed(d, settled)
	}
	services := map[string]bool{}
	for _, s := range im.services {
		services[s.as], st.images[s.as] = true, im.valueOf(s.node["image"])
	}
	for _, d := range st.stores {
		if !d.kept && !d.bound && len(st.users) > 0 {
			im.keepUnmounted(d, services)
		}
	}
	return st
}

// declaredName returns the name that a volume of the project has in the stack.
func (im *importer) declaredName(name string) string {
	if external, as := im.external(im.defined([]string{"volumes", name}), name); external {
		return im.valueOf(as)
	}
	return objectName(name)
}

func (st *storage) readTarget(t Target) {
	st.before, st.deployed = map[mountPlace]*api.Mount{}, map[string]*api.ServiceSpec{}
	st.users, st.special = map[string][]string{}, map[string]bool{}
	for name, services := range t.Volumes {
		st.users[name] = slices.Clone(services)
	}
	for _, s := range t.Stack.GetServices() {
		st.deployed[s.Name] = s
		for _, m := range s.Task.GetMounts() {
			if m.FromImage { // the engine has added it, and reports if it is replaced
				continue
			}
			st.before[mountPlace{s.Name, path.Clean(m.Target)}] = m
			if m.Type == api.MountVolume {
				st.users[m.Source] = append(st.users[m.Source], s.Name)
			}
		}
	}
	for _, v := range t.Stack.GetVolumes() {
		st.special[v.Name] = v.External || len(v.Options) > 0 || v.Driver != "" && v.Driver != "local"
	}
}

// add records a mount of a path of the project, or of an anonymous volume.
func (st *storage) add(m mounted) {
	d := st.folders[m.path]
	switch {
	case m.path == "":
		key := [2]string{m.owner, m.place.target}
		if d = st.anonymous[key]; d == nil {
			d = &store{service: m.owner, path: m.place.target}
			st.anonymous[key], st.stores = d, append(st.stores, d)
		}
	case d == nil:
		d = &store{path: m.path}
		st.folders[m.path], st.stores = d, append(st.stores, d)
	}
	d.places = append(d.places, m.place)
	if m.readOnly || d.written || m.path == "" {
		return
	}
	d.written = true
	for _, outer := range outerPaths(d.path) {
		st.writtenBelow[outer] = append(st.writtenBelow[outer], d)
	}
}

// outerPaths returns the folders that a path of the project is in.
func outerPaths(p string) (all []string) {
	for p != "." && p != "~" && p != "/" && path.Base(p) != ".." {
		p = path.Dir(p)
		all = append(all, p)
	}
	return all
}

// writtenNear returns the paths that tasks write to, and that are in a path or around it.
func (st *storage) writtenNear(d *store) []*store {
	all := slices.Clip(st.writtenBelow[d.path])
	for _, outer := range outerPaths(d.path) {
		if o := st.folders[outer]; o != nil && o.written {
			all = append(all, o)
		}
	}
	return all
}

// keepDeployed gives a store what the deployed stack has mounted in its places.
func (im *importer) keepDeployed(d *store, settled map[string]bool) {
	st, mounted := im.stored, map[string]bool{}
	for _, at := range d.places {
		was := st.before[at]
		d.bound = d.bound || im.isBindOf(was, d)
		if was.GetType() == api.MountVolume && !settled[was.Source] && !st.special[was.Source] {
			mounted[was.Source] = true
		}
	}
	if len(mounted) == 0 {
		return
	}
	for _, name := range d.names(im) {
		if mounted[name] {
			d.kept = true
			st.give(d, name)
			return
		}
	}
}

// isBindOf reports whether a deployed mount is a path of the project on the node. The project may have moved since.
func (im *importer) isBindOf(was *api.Mount, d *store) bool {
	if was.GetType() != api.MountBind || d.service != "" {
		return false
	}
	return path.Clean(was.Source) == im.onHost(d.path) || strings.HasSuffix(was.Source, "/"+d.path)
}

// keepUnmounted looks for a store's data among the cluster's volumes: its stack was stopped or removed, or its mount
// has moved. services are those of the project.
func (im *importer) keepUnmounted(d *store, services map[string]bool) {
	st := im.stored
	if _, was := st.users[im.onHost(d.path)]; was && d.service == "" {
		d.bound = true
		return
	}
	for _, name := range d.names(im) {
		users, exists := st.users[name]
		owners := st.owners[name]
		shares := owners != nil && d.service != "" && owners[0].service == d.service &&
			st.deployed[d.places[0].service] == nil
		if !exists || st.declared[name] || st.special[name] || owners != nil && !shares {
			continue
		}
		switch own := name == d.ownName(); {
		case name == d.hashedName(), own && strings.Contains(name, "."): // no other path has had these names
		case slices.ContainsFunc(d.places, func(at mountPlace) bool { return slices.Contains(users, at.service) }):
		case len(users) == 0 && (own || im.options.Target.Stack == nil):
		case own && im.isRenamed(d, name, services):
		default:
			if !slices.ContainsFunc(users, func(s string) bool { return services[s] }) {
				d.passed = name
			}
			continue
		}
		d.kept, d.passed = true, ""
		st.give(d, name)
		return
	}
}

// isRenamed reports whether a deployed service that has a volume is gone from the project, and one with the same image
// mounts the store in that place.
func (im *importer) isRenamed(d *store, volume string, services map[string]bool) bool {
	st := im.stored
	for _, old := range st.users[volume] {
		for _, at := range d.places {
			if !services[old] && st.before[mountPlace{old, at.target}].GetSource() == volume &&
				st.deployed[old].Task.Image == st.images[at.service] {
				return true
			}
		}
	}
	return false
}

// hadConfigs reports whether the deployed stack has configs in the place of a mount.
func (st *storage) hadConfigs(at mountPlace) bool {
	return slices.ContainsFunc(st.deployed[at.service].GetTask().GetConfigs(), func(c *api.FileRef) bool {
		for p := path.Clean(c.Path); ; p = path.Dir(p) { // it belongs to the innermost mount
			if p == at.target || st.targets[mountPlace{at.service, p}] || p == path.Dir(p) {
				return p == at.target
			}
		}
	})
}

// noteChange notes that a mount no longer has the data that it has in the deployed stack. source is its volume or its
// path on the node, or "" for configs.
func (im *importer) noteChange(m mounted, source string) {
	switch was := im.storage().before[m.place]; {
	case was.GetType() == api.MountVolume && was.Source != source:
		im.note(m.at, "%s no longer has the data of the volume %s, which is kept", m.place.target, was.Source)
	case was.GetType() == api.MountBind && path.Clean(was.Source) != path.Clean(source):
		im.note(m.at, "%s no longer has the data in %s on the node", m.place.target, was.Source)
	}
}

// notePassed notes a volume that a store may have had, but doesn't get.
func (im *importer) notePassed(d *store, at []string) {
	if d.passed != "" && im.stored.owners[d.passed] == nil {
		im.note(at, "%s doesn't get the volume %s, which another service has left: if that has its data, declare the "+
			"volume and mount it instead", d, d.passed)
	}
}

// VolumeUsers returns Target.Volumes for a stack's volumes, as its cluster lists them.
func VolumeUsers(listed []*api.VolumeStatus) map[string][]string {
	users := map[string][]string{}
	for _, v := range listed {
		if v.Row != nil && !v.Row.Exists && !v.Row.Unowned {
			continue // it has never had data
		}
		_, name, _ := strings.Cut(v.Id, "/")
		services := users[name]
		for _, slot := range slices.Concat(v.Slots, v.Row.GetSlots()) { // STACK/SERVICE.KEY
			_, slot, _ = strings.Cut(slot, "/")
			if service, _, _ := strings.Cut(slot, "."); !slices.Contains(services, service) {
				services = append(services, service)
			}
		}
		users[name] = services
	}
	return users
}
