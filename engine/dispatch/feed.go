package dispatch

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/api/packed"
	"orch/engine/state"
)

// feed turns changes of the state into the updates of the endpoint table that each node needs. The table is too large
// to send whole, so each node subscribes to some topics, such as "the services on network shop/default". Rows are
// compressed once a round and topic, however many nodes get them. A feed is not safe for concurrent use.
//
// Say web.1#3 is placed on node a, as its first task on shop/default. advance marks the task's row as outdated, and
// notes that node a needs the topic. takeUpdates then returns that one row for the topic's old subscribers, and all
// rows of the topic for node a.
type feed struct {
	builder
	epoch            uint64 // of the newest change that it has seen; its view may be newer
	table            *table
	nodes            nodeList
	subscribers      map[string]*subscriber // by node id
	recipients       map[*subscriber]bool   // the subscribers whose next update may have something
	stackTopicsCache map[string][]topic     // by stack
}

// subscriber is a node that applies the table.
type subscriber struct {
	node         string
	readsPacked  bool     // such an agent also accepts changes of single nodes
	probedStacks []string // the stacks whose services the engine on this node probes through the node's ingress

	variant      variant
	topics       map[topic]bool // the topics that it has, and gets updates of
	neededTopics int            // how many it needed when they were last counted
	next         tableUpdate
}

// tableUpdate is what a round has collected for one node.
type tableUpdate struct {
	isFull    bool       // it replaces the node's whole table
	kept      resumption // what the node needn't get again; only set in the first update of a session
	newTopics []topic
	frames    []packed.Frame
}

func newFeed(b builder) *feed {
	f := &feed{builder: b, subscribers: map[string]*subscriber{}, recipients: map[*subscriber]bool{}}
	f.rebuild(b.view)
	return f
}

// advance takes the changes that have led to v or to an older view.
func (f *feed) advance(v state.View, changes []state.Change) {
	f.view = v
	for _, c := range changes {
		for _, d := range c.Deltas {
			f.table.markAffectedRows(v, d)
			f.updateNeeds(d)
		}
		f.epoch = max(f.epoch, c.Index)
	}
}

// rebuild takes the place of advance if changes were missed. It reads the whole view, and all nodes get a full update.
func (f *feed) rebuild(v state.View) {
	for _, s := range f.subscribers {
		f.dropTopics(s)
		f.scheduleFullUpdate(s)
	}
	f.view = v
	f.epoch = v.Index()
	f.table = newTable(v)
	f.stackTopicsCache = map[string][]topic{}
}

// subscribe adds a node, or starts over with it.
func (f *feed) subscribe(s *subscriber) {
	f.unsubscribe(s.node)
	f.subscribers[s.node] = s
	f.scheduleFullUpdate(s)
}

func (f *feed) scheduleFullUpdate(s *subscriber) {
	s.next.isFull = true
	f.recipients[s] = true
}

func (f *feed) unsubscribe(node string) {
	if s := f.subscribers[node]; s != nil {
		f.dropTopics(s)
		delete(f.subscribers, node)
		delete(f.recipients, s)
	}
}

func (f *feed) dropTopics(s *subscriber) {
	for name := range s.topics {
		content := f.table.topics[name]
		delete(content.subscribers, s)
		f.table.dropTopicIfUnused(content)
	}
	s.topics = map[topic]bool{}
}

// takeUpdates ends a round. It returns the frames of one message for each node that needs one, by node id.
func (f *feed) takeUpdates() map[string][]packed.Frame {
	// Changes only go to a topic's present subscribers. New ones get the whole topic below, which includes them.
	f.addChangedRows(f.table.refresh(f.builder))
	f.addChangedNodes()

	all := make(map[string][]packed.Frame, len(f.recipients))
	lastFrames := map[bool]packed.Frame{} // by isFull; they add the epoch, which cached frames can't have
	for s := range f.recipients {
		update := f.completeUpdate(s)
		if len(update.frames) == 0 {
			continue
		}
		if lastFrames[update.isFull] == nil {
			lastFrames[update.isFull] = frameOf(&api.Endpoints{Full: update.isFull, Epoch: f.epoch})
		}
		all[s.node] = append(update.frames, lastFrames[update.isFull])
	}
	f.recipients = map[*subscriber]bool{}
	return all
}

// addChangedRows adds the changed rows of each topic to the updates of its subscribers.
func (f *feed) addChangedRows(changed map[*topicContent][]*encodedRow) {
	for content, rows := range changed {
		var shared frameCache
		build := func(v variant) packed.Frame { return content.frameWith(rows, v) }
		for s := range content.subscribers {
			f.addFrame(s, shared.getOrBuild(s.variant, build))
		}
	}
}

// addChangedNodes adds the changed rows of nodes to all updates.
func (f *feed) addChangedNodes() {
	changed := f.nodes.takeChanges()
	if changed == nil {
		return
	}
	for _, s := range f.subscribers {
		if s.readsPacked {
			f.addFrame(s, changed)
		} else { // an older agent only accepts the whole list
			f.addFrame(s, f.nodes.fullFrame())
		}
	}
}

func (f *feed) addFrame(s *subscriber, frame packed.Frame) {
	s.next.frames = append(s.next.frames, frame)
	f.recipients[s] = true
}

// completeUpdate takes a node's next update, subscribes the node to its new topics, and adds their rows.
func (f *feed) completeUpdate(s *subscriber) tableUpdate {
	update := s.next
	s.next = tableUpdate{}
	if update.isFull || f.checkForSurplusTopics(s) {
		update = f.beginFullUpdate(s, update.kept) // this replaces the changes that were collected
	}
	for _, name := range update.newTopics {
		if s.topics[name] {
			continue // several new tasks need the same topic
		}
		content := f.table.ensureTopic(name)
		s.topics[name] = true
		content.subscribers[s] = true
		if frame := content.firstFrame(s.variant, update.kept.stamps); len(frame) > 0 {
			update.frames = append(update.frames, frame)
		}
	}
	return update
}

// beginFullUpdate unsubscribes a node from all topics, and returns an update in which all that it needs is new.
func (f *feed) beginFullUpdate(s *subscriber, kept resumption) tableUpdate {
	f.dropTopics(s)
	s.variant = variantOf(f.view.Node(s.node))
	needed := f.topicsForNode(s, kept.tasksOn(f.view, s.node))
	s.neededTopics = len(needed)
	return tableUpdate{
		isFull: true, kept: kept, newTopics: slices.Collect(maps.Keys(needed)),
		frames: []packed.Frame{f.nodes.firstFrame(kept.stamps)},
	}
}

// A node keeps the topics of tasks that have left it, up to twice as many as it needs, plus spareTopics. Tasks often
// come back, and dropping topics takes a full update.
const spareTopics = 16

func (s *subscriber) maxTopics() int { return 2*s.neededTopics + spareTopics }

// checkForSurplusTopics reports whether a node has too many topics. Counting its needs reads all of its tasks, so that
// is only repeated once the node has outgrown the last count.
func (f *feed) checkForSurplusTopics(s *subscriber) bool {
	if len(s.topics) <= s.maxTopics() {
		return false
	}
	s.neededTopics = len(f.topicsForNode(s, f.view.TasksOn(s.node)))
	return len(s.topics) > s.maxTopics()
}
