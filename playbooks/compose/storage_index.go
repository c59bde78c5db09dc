package compose

import (
	"path"
	"slices"

	"orch/engine/api"
)

// storage is what all services mount, and what the cluster has of that from earlier runs.
type storage struct {
	// What the project has.
	stores       []*store
	folders      map[string]*store       // the stores that are paths of the project, by path
	anonymous    map[anonymousKey]*store // the other stores
	writtenBelow map[string][]*store     // the paths that tasks write to, by each folder that they are in
	images       map[string]string       // by the name of each service in the stack
	targets      map[mountPlace]bool     // the places of all mounts
	declared     map[string]bool         // the names of the volumes that the project declares
	named        map[string]bool         // the named volumes that a service mounts
	unmoved      map[string]bool         // the named volumes that a service mounts where they are deployed
	owners       map[string][]*store     // by the name of their volume

	// What the cluster has.
	deployedMounts map[mountPlace]*api.Mount
	deployed       map[string]*api.ServiceSpec
	users          map[string][]string // like Target.Volumes, with the volumes of the deployed stack
	special        map[string]bool     // volumes that can't be a store's: external, or with a driver or options
}

// mountPlace is where something is mounted: a service of the stack, and a clean path in its tasks.
type mountPlace struct{ service, target string }

// anonymousKey identifies an anonymous volume by the service of the project that lists it, and by its target.
type anonymousKey struct{ owner, target string }

// storage looks at the mounts of all services, once. The kind of one mount depends on the others of its path.
func (im *importer) storage() *storage {
	if im.stored != nil {
		return im.stored
	}
	st := &storage{
		folders: map[string]*store{}, anonymous: map[anonymousKey]*store{}, writtenBelow: map[string][]*store{},
		targets: map[mountPlace]bool{}, declared: map[string]bool{}, named: map[string]bool{},
		owners: map[string][]*store{}, images: map[string]string{}, unmoved: map[string]bool{},
	}
	im.stored = st // the calls below already need it
	st.readTarget(im.options.Target)
	for name := range mapOf(im.model["volumes"]) {
		st.declared[im.declaredName(name)] = true
	}
	for _, s := range im.services {
		st.images[s.nameInStack] = im.valueOf(s.keys["image"])
		im.indexMounts(s)
	}
	// A deployed mount is the best evidence, so all stores get those volumes before any looks among the rest.
	for _, d := range st.stores {
		im.keepDeployed(d)
	}
	for _, d := range st.stores {
		if !d.hasClusterVolume && !d.isOnNode && len(st.users) > 0 {
			im.keepUnmounted(d)
		}
	}
	return st
}

// indexMounts records the mounts of a service, including those from volumes_from.
func (im *importer) indexMounts(s *service) {
	st := im.storage()
	mounts := im.inheritedMounts(s, map[*service][]mounted{})
	for _, x := range listOf(s.keys["volumes"]) {
		mounts = append(mounts, im.parseMount(s, x))
	}
	for _, m := range mounts {
		st.targets[m.place] = true
		switch {
		case s.replaced:
			continue // it doesn't run, so it needs no data
		case m.path != "":
			st.addProjectPath(m)
		case m.isAnonymous():
			st.addAnonymous(m)
		case m.kind == "volume":
			name := im.declaredName(m.value)
			st.named[name] = true
			if st.deployedMounts[m.place].GetSource() == name {
				st.unmoved[name] = true
			}
		}
	}
}

func (st *storage) addAnonymous(m mounted) {
	key := anonymousKey{m.owner, m.place.target}
	d := st.anonymous[key]
	if d == nil {
		d = &store{service: m.owner, path: m.place.target}
		st.anonymous[key] = d
		st.stores = append(st.stores, d)
	}
	d.places = append(d.places, m.place)
}

func (st *storage) addProjectPath(m mounted) {
	d := st.folders[m.path]
	if d == nil {
		d = &store{path: m.path}
		st.folders[m.path] = d
		st.stores = append(st.stores, d)
	}
	d.places = append(d.places, m.place)
	if m.readOnly || d.written {
		return
	}
	d.written = true
	for _, outer := range outerPaths(d.path) {
		st.writtenBelow[outer] = append(st.writtenBelow[outer], d)
	}
}

// isInProject reports whether the project has a service, by its name in the stack.
func (st *storage) isInProject(service string) bool {
	_, found := st.images[service]
	return found
}

func (st *storage) readTarget(t Target) {
	st.deployedMounts = map[mountPlace]*api.Mount{}
	st.deployed = map[string]*api.ServiceSpec{}
	st.users = map[string][]string{}
	st.special = map[string]bool{}
	for name, services := range t.Volumes {
		st.users[name] = slices.Clone(services)
	}
	for _, s := range t.Stack.GetServices() {
		st.deployed[s.Name] = s
		for _, m := range s.Task.GetMounts() {
			if m.FromImage { // the engine has added it, and reports if it is replaced
				continue
			}
			st.deployedMounts[mountPlace{s.Name, path.Clean(m.Target)}] = m
			if m.Type == api.MountVolume {
				st.users[m.Source] = append(st.users[m.Source], s.Name)
			}
		}
	}
	for _, v := range t.Stack.GetVolumes() {
		hasDriver := v.Driver != "" && v.Driver != "local"
		st.special[v.Name] = v.External || len(v.Options) > 0 || hasDriver
	}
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
