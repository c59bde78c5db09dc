package dispatch

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/resume"
	"orch/engine/spec"
	"orch/engine/state"
)

// table is the leader's copy of the endpoint table, as nodes have been told it. Nodes only get rows from here, never
// from the view, which may be newer. So all nodes with the same stamp of a topic have the same rows of it.
//
// It works like a cache: changes of the state mark rows as outdated, and refresh reads those from the view again.
type table struct {
	groups map[string]*rowGroup // by service id, networksGroup or routingGroup
	topics map[topic]*topicContent
	// authServices has the ids that routes have named as forward_auth. They are never forgotten, because such a service
	// may not exist yet, or be deleted and declared again.
	authServices    map[string]bool
	deletedServices []string        // their groups stay until the removal of their rows is sent
	blockedStacks   map[string]bool // those whose rows block link-local addresses

	// What the next refresh has to do:
	outdated map[rowKey]*rowGroup
	joins    []topicJoin
}

// rowGroup is rows that are always in the same topics, such as a service and its tasks.
type rowGroup struct {
	rows   map[string]*encodedRow // by id
	digest uint64                 // the sum of their digests, so that a change needn't read the other rows
	topics []*topicContent
	rivals []string // ids of the services whose routes match the same requests; their rows travel together
}

// These groups have the rows that belong to no service. The id of a service has a slash.
const (
	networksGroup = "networks"
	routingGroup  = "routing" // with the certificates
)

// topicContent is the rows of a topic, and the nodes that get them.
type topicContent struct {
	topic
	stampID     uint64 // stands for the topic in stamps
	groups      map[string]*rowGroup
	digest      uint64 // the sum of their digests
	subscribers map[*subscriber]bool

	fullFrames, keepFrames frameCache // valid until a row changes
}

// topicJoin records that a group has joined a topic, whose subscribers don't have its rows yet.
type topicJoin struct {
	group *rowGroup
	topic *topicContent
}

// newTable returns a table whose first refresh reads all rows of a view.
func newTable(v state.View) *table {
	t := &table{
		groups: map[string]*rowGroup{}, topics: map[topic]*topicContent{}, authServices: map[string]bool{},
		blockedStacks: map[string]bool{}, outdated: map[rowKey]*rowGroup{},
	}
	for _, st := range v.Stacks() {
		t.markIfBlockChanged(v, st.Name)
	}
	t.addGroup(networksGroup, topic{kind: clusterTopic})
	for _, n := range v.Networks() {
		t.markOutdated(networksGroup, rowKey{networkRow, n.Id})
	}
	t.addGroup(routingGroup, topic{kind: routesTopic})
	t.markOutdated(routingGroup, rowKey{kind: routingRow})
	for _, c := range v.Certificates() {
		t.markOutdated(routingGroup, rowKey{certificateRow, c.Name})
	}
	for _, svc := range v.Services() {
		if hasServiceRow(svc) {
			t.addService(svc)
			t.markServiceOutdated(svc.Id)
		}
	}
	for _, task := range v.Tasks() {
		if state.Listed(task) {
			t.markTaskOutdated(task)
		}
	}
	return t
}

// addGroup makes sure that a group exists, and is in some topics. A group never leaves a topic while it exists, or the
// subscribers would keep rows that are no longer updated.
func (t *table) addGroup(name string, topics ...topic) {
	group := t.groups[name]
	if group == nil {
		group = &rowGroup{rows: map[string]*encodedRow{}}
		t.groups[name] = group
	}
	for _, each := range topics {
		content := t.ensureTopic(each)
		if slices.Contains(group.topics, content) {
			continue
		}
		group.topics = append(group.topics, content)
		content.groups[name] = group
		content.digest += group.digest
		if len(group.rows) > 0 {
			t.joins = append(t.joins, topicJoin{group, content})
		}
	}
}

// addService makes sure that a service has a group in its topics. The nodes that serve its routes also need the
// services that these name as forward_auth.
func (t *table) addService(svc *api.Service) {
	t.addGroup(svc.Id, topicsOf(svc)...)
	if t.authServices[svc.Id] {
		t.addGroup(svc.Id, topic{kind: routesTopic})
	}
	// StableSpec counts too, because a rollback returns to it.
	for _, id := range append(spec.AuthServices(svc.Stack, svc.Spec), spec.AuthServices(svc.Stack, svc.StableSpec)...) {
		t.authServices[id] = true
		if t.groups[id] != nil {
			t.addGroup(id, topic{kind: routesTopic})
		}
	}
}

func (t *table) ensureTopic(name topic) *topicContent {
	if t.topics[name] == nil {
		t.topics[name] = &topicContent{
			topic: name, stampID: resume.Sum(append([]byte{byte(name.kind)}, name.id...)),
			groups: map[string]*rowGroup{}, subscribers: map[*subscriber]bool{},
		}
	}
	return t.topics[name]
}

func (t *table) dropTopicIfUnused(content *topicContent) {
	if len(content.groups) == 0 && len(content.subscribers) == 0 {
		delete(t.topics, content.topic)
	}
}

// markOutdated has the next refresh read a row again. It ignores the services that have never been in the table, such
// as a process without ports.
func (t *table) markOutdated(groupName string, key rowKey) {
	if group := t.groups[groupName]; group != nil {
		t.outdated[key] = group
	}
}

func (t *table) markServiceOutdated(id string) { t.markOutdated(id, rowKey{serviceRow, id}) }

func (t *table) markTaskOutdated(task *api.Task) {
	// A job has no addresses of its own, so only its tasks tell which networks' topics it belongs to.
	t.addGroup(task.ServiceId, privateTopics(task.ServiceId, task.Addresses)...)
	t.markOutdated(task.ServiceId, rowKey{taskRow, task.Id})
}

// refresh reads the outdated rows from a view. It returns the rows that the subscribers of each topic have to get.
func (t *table) refresh(b builder) map[*topicContent][]*encodedRow {
	changed := map[*topicContent][]*encodedRow{}
	publish := func(content *topicContent, row *encodedRow) {
		content.fullFrames, content.keepFrames = nil, nil
		if len(content.subscribers) > 0 {
			changed[content] = append(changed[content], row)
		}
	}
	t.markRivalsOutdated(b.view) // this adds to both t.outdated and t.joins
	for key, group := range t.outdated {
		row := b.encodeRow(key)
		group.put(row)
		for _, content := range group.topics {
			publish(content, row)
		}
	}
	for _, join := range t.joins {
		for _, row := range join.group.rows {
			publish(join.topic, row)
		}
	}
	t.outdated, t.joins = map[rowKey]*rowGroup{}, nil
	t.dropDeletedServices(b.view)
	return changed
}

// put stores or removes a row, and updates the digests of the group and its topics.
func (g *rowGroup) put(row *encodedRow) {
	difference := row.digest // it may wrap around, as the sums do
	if old := g.rows[row.id]; old != nil {
		difference -= old.digest
	}
	if row.isRemoval {
		delete(g.rows, row.id)
	} else {
		g.rows[row.id] = row
	}
	g.digest += difference
	for _, content := range g.topics {
		content.digest += difference
	}
}

// dropDeletedServices drops the groups of deleted services once their rows are gone.
func (t *table) dropDeletedServices(v state.View) {
	var remaining []string
	for _, id := range t.deletedServices {
		group := t.groups[id]
		isDeclaredAgain := v.Service(id) != nil
		if group == nil || isDeclaredAgain {
			continue
		}
		if len(group.rows) > 0 {
			remaining = append(remaining, id)
			continue
		}
		for _, content := range group.topics {
			delete(content.groups, id)
			t.dropTopicIfUnused(content)
		}
		delete(t.groups, id)
	}
	t.deletedServices = remaining
}
