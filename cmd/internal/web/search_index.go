package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
)

const (
	searchListsLife    = 10 * time.Second
	searchListsTimeout = 3 * time.Second
)

// searchEntry is something that has a name.
type searchEntry struct {
	Kind, Name, Address string
	State               badge // zero: its own page knows
}

// searchFit is how well a name matches a query. Smaller is better.
type searchFit int

const (
	fitsExactly searchFit = iota // with or without its stack
	fitsAtStart
	fitsInside
	fitsNot
)

// fit compares the name with a query in lower case, all of whose words it must contain.
func (e searchEntry) fit(query string) searchFit {
	name := strings.ToLower(e.Name)
	_, short, _ := strings.Cut(name, "/")
	switch {
	case query == "":
		return fitsNot
	case name == query || short == query:
		return fitsExactly
	case strings.HasPrefix(name, query) || strings.HasPrefix(short, query):
		return fitsAtStart
	}
	for word := range strings.FieldsSeq(query) {
		if !strings.Contains(name, word) {
			return fitsNot
		}
	}
	return fitsInside
}

// searchKinds is the order of results that match equally well.
var searchKinds = []string{"stack", "service", "node", "job", "route", "volume", "secret", "task"}

// searchResults are the entries that match a query, the best first.
type searchResults struct {
	entries  []searchEntry
	exact    int      // how many of them match exactly
	problems []string // which kinds are missing, and why
}

// lookUp searches the names of a cluster.
func (s *session) lookUp(ctx context.Context, cs *clusterState, query string) searchResults {
	query = strings.ToLower(strings.TrimSpace(query))
	listed, problems := s.listed.load(ctx, s.client)
	var byFit [fitsNot][]searchEntry
	for _, e := range append(cs.searchEntries(), listed...) {
		if fit := e.fit(query); fit != fitsNot {
			byFit[fit] = append(byFit[fit], e)
		}
	}
	for _, entries := range byFit {
		slices.SortFunc(entries, func(a, b searchEntry) int {
			return cmp.Or(slices.Index(searchKinds, a.Kind)-slices.Index(searchKinds, b.Kind),
				cli.CompareIDs(a.Name, b.Name))
		})
	}
	return searchResults{slices.Concat(byFit[:]...), len(byFit[fitsExactly]), problems}
}

// searchEntries returns the stacks, services, jobs, nodes and tasks.
func (s *clusterState) searchEntries() (all []searchEntry) {
	add := func(kind, name string, state badge) {
		all = append(all, searchEntry{kind, name, pathOf(kind, name), state})
	}
	for _, st := range s.stacks {
		if st.Removed {
			continue
		}
		add("stack", st.Stack, stackBadge(st))
		for _, svc := range st.Services {
			if id := spec.ServiceID(st.Stack, svc.Name); svc.Mode == api.ModeJob {
				add("job", id, badge{})
			} else {
				add("service", id, serviceBadge(st, svc))
			}
		}
	}
	for _, n := range s.nodes.GetNodes() {
		add("node", n.Name, badgeOf(n.Status))
	}
	for _, t := range s.tasks.GetTasks() {
		add("task", t.Id, taskBadge(t))
	}
	return all
}

// searchLists caches the entries that clusterState lacks, so that not every key press costs three calls. The zero value
// is empty. It is safe for concurrent use.
type searchLists struct {
	mu       sync.Mutex
	at       time.Time
	entries  []searchEntry
	problems []string
}

func (l *searchLists) load(ctx context.Context, client clients.Cluster) (entries []searchEntry, problems []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.at) < searchListsLife {
		return l.entries, l.problems
	}
	// The next key press cancels this request, and needs the same lists.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), searchListsTimeout)
	defer cancel()
	for _, kind := range []struct {
		name string
		list func(context.Context, clients.Cluster) ([]searchEntry, error)
	}{{"Routes", routeEntries}, {"Secrets", secretEntries}, {"Volumes", volumeEntries}} { // the last waits for nodes
		listed, err := kind.list(ctx, client)
		entries = append(entries, listed...)
		if err != nil {
			problems = append(problems, fmt.Sprintf("%s could not be searched: %s", kind.name, clients.Explain(err)))
		}
	}
	// A secret has several values, and a route may belong to several stacks.
	l.entries = slices.Compact(entries)
	l.problems = problems
	l.at = time.Now()
	return l.entries, l.problems
}

func routeEntries(ctx context.Context, client clients.Cluster) (all []searchEntry, err error) {
	r, err := clients.Call(ctx, client.ListRoutes, &api.ListRoutesRequest{})
	for _, route := range r.GetRoutes() {
		name := strings.TrimSuffix(route.Host+route.Path, "/")
		all = append(all, searchEntry{Kind: "route", Name: name, Address: routesSection.Address})
	}
	return all, err
}

func secretEntries(ctx context.Context, client clients.Cluster) (all []searchEntry, err error) {
	r, err := clients.Call(ctx, client.ListSecrets, &api.ListSecretsRequest{})
	for _, v := range r.GetSecrets() {
		name := path.Join(v.Stack, v.Name)
		row := url.URL{Path: secretsSection.Address, Fragment: "secrets:" + secretRowID(v)}
		all = append(all, searchEntry{Kind: "secret", Name: name, Address: row.String()})
	}
	slices.SortFunc(all, func(a, b searchEntry) int { return cmp.Compare(a.Name, b.Name) })
	// The name identifies a result, and a secret of the cluster may have the same one as a secret of a stack.
	return slices.CompactFunc(all, func(a, b searchEntry) bool { return a.Name == b.Name }), err
}

func volumeEntries(ctx context.Context, client clients.Cluster) (all []searchEntry, err error) {
	r, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{})
	for _, v := range r.GetVolumes() {
		all = append(all, searchEntry{Kind: "volume", Name: v.Id, Address: pathOf("volume", v.Id)})
	}
	return all, err
}
