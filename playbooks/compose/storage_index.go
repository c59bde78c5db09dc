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
	namedInPlace map[string]bool         // the named volumes that a service mounts where they are deployed
	owners       map[string][]*store     // the stores that have got a volume, by its name

	// What the cluster has.
	deployedMounts map[mountPlace]*api.Mount
	deployed       map[string]*api.ServiceSpec // by name
	users          map[string][]string         // the services that have used a volume, or a node's absolute path
	customized     map[string]bool             // external, or with a driver or options, so not a store's volume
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
		owners: map[string][]*store{}, images: map[string]string{}, namedInPlace: map[string]bool{},
	}
	im.stored = st // the calls below already need it
	st.readTarget(im.options.Target)
	for name := range mapOf(im.model["volumes"]) {
		st.declared[im.declaredName(name)] = true
	}
	for _, s := range im.services {
		st.images[s.nameInStack] = im.valueOf(s.keys["image"])
		im.indexMounts(s)
		im.indexBackups(s)
	}
	im.findClusterData()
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
			continue // orch's routes replace this proxy, so it doesn't run and needs no data
		case m.path != "":
			st.addProjectPath(m)
		case m.isAnonymous():
			st.addAnonymous(m)
		case m.kind == "volume":
			st.addNamed(im.declaredName(m.value), m.place)
		}
	}
}

func (st *storage) addNamed(volume string, at mountPlace) {
	st.named[volume] = true
	if st.deployedMounts[at].GetSource() == volume {
		st.namedInPlace[volume] = true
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
	if !m.readOnly && !d.written {
		st.markWritten(d)
	}
}

// markWritten records that tasks write to a path of the project. It is called once for each such path.
func (st *storage) markWritten(d *store) {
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

// readTarget indexes what the cluster has.
func (st *storage) readTarget(t Target) {
	st.deployedMounts = map[mountPlace]*api.Mount{}
	st.deployed = map[string]*api.ServiceSpec{}
	st.users = map[string][]string{}
	st.customized = map[string]bool{}
	for name, services := range t.Volumes {
		st.users[name] = slices.Clone(services)
	}
	for _, s := range t.Stack.GetServices() {
		st.deployed[s.Name] = s
		for _, m := range s.Task.GetMounts() {
			// The engine has added this mount for a VOLUME of the image, and reports itself if another replaces it.
			if m.FromImage {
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
		st.customized[v.Name] = v.External || len(v.Options) > 0 || hasDriver
	}
}

// writtenNear returns the paths that tasks write to, and that are in a path or around it.
func (st *storage) writtenNear(d *store) []*store {
	all := slices.Clip(st.writtenBelow[d.path]) // so that append leaves the index alone
	for _, outer := range outerPaths(d.path) {
		if o := st.folders[outer]; o != nil && o.written {
			all = append(all, o)
		}
	}
	return all
}
