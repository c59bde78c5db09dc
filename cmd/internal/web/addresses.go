package web

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// errNoPage means that there is no page at an address.
var errNoPage = errors.New("there is no such page")

// view is what is at an address.
type view struct {
	show  content
	title string
	trail []link // the breadcrumbs above the page. The first is its section of the navigation.
}

// link is a text that leads to an address. Without an address, it is only text.
type link struct{ Text, Address string }

// sections are the entries of the navigation.
var sections = []link{
	overviewSection, stacksSection, nodesSection, routesSection, jobsSection, volumesSection, backupsSection,
	imagesSection, secretsSection, eventsSection, whatIfSection,
}

var (
	overviewSection = link{"Overview", "/"}
	stacksSection   = link{"Stacks", "/stacks"}
	nodesSection    = link{"Nodes", "/nodes"}
	routesSection   = link{"Routes", "/routes"}
	jobsSection     = link{"Jobs", "/jobs"}
	volumesSection  = link{"Volumes", "/volumes"}
	backupsSection  = link{"Backups", "/backups"}
	imagesSection   = link{"Images", "/images"}
	secretsSection  = link{"Secrets", "/secrets"}
	eventsSection   = link{"Events", "/events"}
	whatIfSection   = link{"What if", "/what-if"}
	searchSection   = link{"Search", "/search"} // it has a field instead of an entry
)

// viewOf returns the view at an address.
func (s *session) viewOf(u *url.URL) (view, error) {
	kind, id, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	if id == "" {
		return s.sectionView("/"+kind, u.Query())
	}
	return s.objectView(kind, id, u.Query())
}

func (s *session) sectionView(path string, q url.Values) (view, error) {
	for section, open := range map[link]func(url.Values) content{
		overviewSection: s.overview, nodesSection: s.nodes, routesSection: s.routes, jobsSection: s.jobs,
		volumesSection: s.volumes, backupsSection: s.backups, imagesSection: s.images, secretsSection: s.secrets,
		eventsSection: s.events, whatIfSection: s.whatIf, searchSection: s.search, stacksSection: s.stacks,
	} {
		if section.Address == path {
			return view{open(q), section.Text, []link{section}}, nil
		}
	}
	return view{}, errNoPage
}

func (s *session) objectView(kind, id string, q url.Values) (view, error) {
	switch kind {
	case api.KindStack:
		return view{s.stack(id), "Stack " + id, []link{stacksSection, {Text: id}}}, nil
	case api.KindService:
		return view{s.service(id, q), "Service " + id, serviceTrail(id)}, nil
	case "rollout":
		return view{s.rollout(id), "Rollout of " + id, append(serviceTrail(id), link{Text: "Rollout"})}, nil
	case "task":
		slot, _, _ := strings.Cut(id, "#")
		service, _, _ := strings.Cut(slot, ".")
		return view{s.task(id, q), "Task " + id, append(serviceTrail(service), link{Text: taskName(id)})}, nil
	case "node":
		return view{s.node(id, q), "Node " + id, []link{nodesSection, {Text: id}}}, nil
	case api.KindJob:
		return view{s.job(id, q), "Job " + id, []link{jobsSection, {Text: id}}}, nil
	case api.KindVolume:
		return view{s.volume(id, q), "Volume " + id, []link{volumesSection, {Text: id}}}, nil
	default:
		return view{}, errNoPage
	}
}

func serviceTrail(id string) []link {
	stack, name := spec.SplitServiceID(id)
	return []link{stacksSection, {stack, pathOf("stack", stack)}, {name, pathOf("service", id)}}
}

// pathOf returns the address of the page of an object, by a kind of objectView, with the keys and values of a query.
// The id of a task has a #, which would end the address. The id of a host folder has two slashes in a row, which the
// server would reduce to one.
func pathOf(kind, id string, query ...string) string {
	id = strings.ReplaceAll(strings.ReplaceAll(url.PathEscape(id), "%2F", "/"), "//", "/%2F")
	q := url.Values{}
	for pair := range slices.Chunk(query, 2) {
		q.Set(pair[0], pair[1])
	}
	return strings.TrimSuffix("/"+kind+"/"+id+"?"+q.Encode(), "?")
}
