package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// service is a service of the project.
type service struct {
	name        string // in the project
	nameInStack string // in the stack
	ident       string // in the playbook
	path        []string
	keys        map[string]any // its keys in the project
	isJob       bool           // it ends, and others wait for that
	isWriter    bool           // its tasks write to data that two of them must not share; see stopWritersFirst
	sidecarOf   string         // the service whose sidecar it is
	profiles    []*profile
	args        map[string]node // the arguments of its call in the playbook
	lists       map[string]list // arguments that several keys add to
	ports       map[string]bool // what makes another port a duplicate; see addPort
	comments    []string
	needs       []string         // services that have to be declared before
	places      map[string]Place // of the arguments
	labels      []pair           // read last, as routes depend on the ports
	replaced    bool             // a proxy that orch's routes replace
}

// argumentOrder is the order of the arguments of service(), job() and sidecar() in a playbook.
var argumentOrder = strings.Fields(`image pull entrypoint command user workdir hostname mode replicas completions
	parallelism retries ports routes aliases env networks mounts keep_image_volumes secrets configs health
	depends_on restart resources constraints spread max_per_node update rollback refresh sidecars
	stop_signal stop_grace labels init stdin tty read_only privileged cap_add cap_drop devices
	gpus sysctls ulimits security_opt shm_size log extra_hosts dns dns_search group_add pid ipc
	serve_unready compose_project`)

// declareServices creates the services, so that others can refer to them.
func (im *importer) declareServices() {
	root := []string{"services"}
	all := mapOf(im.model["services"])
	taken := map[string]bool{}
	for _, name := range im.keysInOrder(root, all) {
		s := &service{
			name: name, nameInStack: freeServiceName(name, taken), path: below(root, name), keys: mapOf(all[name]),
			args: map[string]node{}, lists: map[string]list{}, places: map[string]Place{},
			ports: map[string]bool{},
		}
		im.services = append(im.services, s)
		im.byName[name] = s
	}
	for _, s := range im.services {
		s.ident = im.names.pick(s.nameInStack, "service")
		for _, p := range listOf(s.keys["profiles"]) {
			s.profiles = append(s.profiles, im.profile(im.substitute(below(s.path, "profiles"), p)))
		}
		if name, ok := strings.CutPrefix(string(scalar(s.keys["network_mode"])), "service:"); ok {
			s.sidecarOf = name
		}
		im.recordStaticAddresses(s)
	}
	im.findJobs()
	im.addAliases() // these depend on which services are jobs and sidecars
}

// findJobs marks the services that run to completion: others wait for that, or their mode says so.
func (im *importer) findJobs() {
	for _, s := range im.services {
		for name, dependency := range mapOf(s.keys["depends_on"]) {
			if mapOf(dependency)["condition"] == text("service_completed_successfully") && im.byName[name] != nil {
				im.byName[name].isJob = true
			}
		}
		mode := scalar(mapOf(s.keys["deploy"])["mode"])
		if strings.HasSuffix(string(mode), "-job") {
			s.isJob = true
		}
	}
}

// ServiceName returns the name that a service gets in a stack, unless another one has it.
func ServiceName(name string) string {
	return cmp.Or(dashed(name), "service")
}

// freeServiceName returns the name of a service in the stack, and adds it to taken. orch's names are those of DNS.
func freeServiceName(name string, taken map[string]bool) string {
	as := ServiceName(name)
	for base, i := as, 2; taken[as]; i++ {
		as = fmt.Sprintf("%s-%d", base, i)
	}
	taken[as] = true
	return as
}

func (im *importer) profile(name string) *profile {
	for _, p := range im.profiles {
		if p.name == name {
			return p
		}
	}
	p := &profile{name: name, ident: im.names.pick(name, "profile")}
	im.profiles = append(im.profiles, p)
	return p
}

// profileCondition returns the condition under which a service runs, or nil if it always does.
func (s *service) profileCondition() node {
	var all []string
	for _, p := range s.profiles {
		all = append(all, p.ident)
	}
	if len(all) == 0 {
		return nil
	}
	return word(strings.Join(all, " or "))
}

func (s *service) isSidecar() bool { return s.sidecarOf != "" }

// mainService returns the service in whose tasks s runs. That is s itself, unless it is a sidecar.
func (im *importer) mainService(s *service) *service {
	if main := im.byName[s.sidecarOf]; main != nil {
		return main
	}
	return s
}

// add appends a value to an argument that is a list.
func (s *service) add(argument string, value node, at Place) {
	s.lists[argument] = append(s.lists[argument], part{at: at, value: value})
}

func (s *service) setLabel(name, value string) {
	labels, _ := s.args["labels"].(dict)
	labels = slices.DeleteFunc(labels, func(p part) bool { return p.key == text(name) })
	s.args["labels"] = append(labels, part{key: text(name), value: text(value)})
}

// recordPlaces gives a place to all arguments that have none yet. It is called after each key, with that key's place.
func (s *service) recordPlaces(from Place) {
	for _, name := range argumentOrder {
		if _, known := s.places[name]; !known && (s.args[name] != nil || len(s.lists[name]) > 0) {
			s.places[name] = from
		}
	}
}
