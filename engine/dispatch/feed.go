package dispatch

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/api/packed"
	"orch/engine/api/resume"
	"orch/engine/state"
)

// The endpoint table tells nodes where to send traffic. It is too large to send whole, so it is split into topics, such
// as "the services on network shop/default" (topics.go), and each node subscribes to those that it needs.
//   - A cell is one encoded row, a listing has the cells of a service and its tasks, and a part has the listings of one
//     topic (listing.go).
//   - A frame is a compressed piece of a message. A node's update is a list of frames, which it shares with others.
//   - An edge is a variant of the rows, such as the one without routes (edge.go). Each needs its own frames.
//   - A stamp is a digest of a part. A node that reconnects with the current stamp keeps its rows.
//
// Say web.1#3 is placed on node a, as its first task on shop/default. advance marks the task's row as touched, and
// notes that node a lacks the topic. updates then gives the topic's old subscribers one frame with that row, and node a
// one with all rows of the topic.

// feed turns changes of the state into the updates of the endpoint table that each node needs. It works in rounds:
// advance, then subscribe and unsubscribe, then updates. Rows are compressed once a round and topic, however many nodes
// get them. It is not safe for concurrent use.
type feed struct {
	assigner
	epoch       uint64 // of the newest change that it has seen; its view may be newer
	parts       map[topic]*part
	listings    map[string]*listing    // by service id
	subscribers map[string]*subscriber // by node id
	referred    map[string][]topic     // see stackTopics; by stack
	nodes       nodes

	authServices map[string]bool // ids; see enterService

	// Of the current round:
	touched map[row]*listing     // the rows that have to be read from the view again
	entered []entry              // the listings that have joined another topic
	changed map[*part][]*cell    // the rows to send to the subscribers of each part
	due     map[*subscriber]bool // the nodes that may get an update
	deleted []string             // the ids of deleted services that may still have listings
}

// part is the rows of a topic.
type part struct {
	topic
	key         uint64 // stands for the topic in stamps
	listings    map[string]*listing
	sum         uint64 // of the listings' sums
	subscribers map[*subscriber]bool

	// These are cached until a row changes:
	whole   frames // all rows
	resumed frames // the notice that a node can keep the rows that it has
}

// frames caches the encoding of the same rows for each subscriber.edge. An empty frame has no rows.
type frames map[uint32]packed.Frame

// subscriber is a node that applies the table.
type subscriber struct {
	node    string
	unpacks bool     // its agent reads packed messages, and so also accepts changes of single nodes
	probed  []string // the stacks whose services the engine on this node probes through the node's ingress

	edge   uint32         // see edgeOf
	topics map[topic]bool // the topics that it has, and gets updates of
	needed int            // how many topics it needed when that was last checked

	// What the current round has collected for it:
	full   bool      // it gets all that it needs, and drops the rest
	agreed agreement // what it has from an earlier session; only set in a session's first round
	lacks  []topic   // the topics that it needs from now on
	frames []packed.Frame
}

// A node may have twice as many topics as it needs, plus spareTopics. Tasks often come back, and dropping topics takes
// a full update.
const spareTopics = 16

func newFeed(a assigner) *feed {
	f := &feed{assigner: a, subscribers: map[string]*subscriber{}, due: map[*subscriber]bool{}}
	f.advance(a.view, nil, true) // as if it had missed all changes, so that it reads the whole view
	return f
}

// advance takes the changes that have led to v or to an older view. If changes were missed, it starts over.
func (f *feed) advance(v state.View, changes []state.Change, missed bool) {
	f.view = v
	for _, c := range changes {
		for _, d := range c.Deltas {
			f.note(d)
		}
		f.epoch = max(f.epoch, c.Index)
	}
	if missed {
		f.restart() // this supersedes whatever was noted above
	}
}

// subscribe adds a node, or starts over with it.
func (f *feed) subscribe(s *subscriber) {
	f.unsubscribe(s.node)
	f.subscribers[s.node] = s
	f.scheduleFullUpdate(s)
}

// scheduleFullUpdate makes the current round replace a node's whole table.
func (f *feed) scheduleFullUpdate(s *subscriber) {
	s.full = true
	f.due[s] = true
}

func (f *feed) unsubscribe(node string) {
	if s := f.subscribers[node]; s != nil {
		f.dropTopics(s)
		delete(f.subscribers, node)
		delete(f.due, s)
	}
}

func (f *feed) dropTopics(s *subscriber) {
	for t := range s.topics {
		delete(f.parts[t].subscribers, s)
		f.dropIfUnused(f.parts[t])
	}
	s.topics = map[topic]bool{}
}

// part returns the part of a topic, which it creates if necessary.
func (f *feed) part(t topic) *part {
	if f.parts[t] == nil {
		f.parts[t] = &part{
			topic: t, key: resume.Sum(append([]byte{byte(t.kind)}, t.id...)),
			listings: map[string]*listing{}, subscribers: map[*subscriber]bool{},
		}
	}
	return f.parts[t]
}

// dropIfUnused forgets a part that has neither listings nor subscribers.
func (f *feed) dropIfUnused(p *part) {
	if len(p.listings)+len(p.subscribers) == 0 {
		delete(f.parts, p.topic)
	}
}

// updates ends a round. It returns the frames of one message for each node that needs one, by node id.
func (f *feed) updates() map[string][]packed.Frame {
	// The order matters. refresh brings the parts up to date, and fills f.changed. The changes go to the present
	// subscribers before addMissingTopics adds new ones, which get whole parts that already include them.
	f.changed = map[*part][]*cell{}
	f.refresh()
	f.addChangedRows()
	f.addChangedNodes()
	f.forgetDeleted() // refresh has removed their rows

	all := make(map[string][]packed.Frame, len(f.due))
	epochFrames := map[bool]packed.Frame{} // by subscriber.full
	for s := range f.due {
		f.checkUnusedTopics(s) // may set s.full
		if s.full {
			f.beginFullUpdate(s) // sets s.lacks
		}
		f.addMissingTopics(s)
		if len(s.frames) > 0 {
			// The agent decodes all frames as one message. The last one adds the epoch, which the cached frames can't
			// have.
			if epochFrames[s.full] == nil {
				epochFrames[s.full] = frameOf(&api.Endpoints{Full: s.full, Epoch: f.epoch})
			}
			all[s.node] = append(s.frames, epochFrames[s.full])
		}
		s.endRound()
	}
	f.changed = nil
	f.due = map[*subscriber]bool{}
	return all
}

// addChangedRows adds the changed rows of each topic to the updates of its subscribers.
func (f *feed) addChangedRows() {
	for p, cells := range f.changed {
		var shared frames
		for s := range p.subscribers {
			f.add(s, &shared, func() packed.Frame { return p.frame(cells, s.edge) })
		}
	}
}

// addChangedNodes adds the changed rows of nodes to all updates.
func (f *feed) addChangedNodes() {
	changed := f.nodes.take()
	if changed == nil {
		return
	}
	for _, s := range f.subscribers {
		f.due[s] = true
		if s.unpacks {
			s.frames = append(s.frames, changed)
		} else { // an older agent only accepts the whole list
			s.frames = append(s.frames, f.nodes.whole())
		}
	}
}

// checkUnusedTopics gives a node a full update if it has far more topics than it needs. A node keeps the topics of
// tasks that have left it, and only a full update drops them.
func (f *feed) checkUnusedTopics(s *subscriber) {
	// s.needed may be outdated, but counting again reads all of the node's tasks. So the old count is tried first.
	if !s.hasTooManyTopics() {
		return
	}
	s.needed = len(f.needs(s))
	if s.hasTooManyTopics() {
		s.full = true
	}
}

// beginFullUpdate resets a node to lacking all topics that it needs, and starts its update with the list of nodes.
func (f *feed) beginFullUpdate(s *subscriber) {
	f.dropTopics(s)
	s.edge = edgeOf(f.view.Node(s.node)) // first, because its needs depend on it
	s.lacks = slices.Collect(maps.Keys(f.needs(s)))
	s.needed = len(s.lacks)
	s.frames = []packed.Frame{f.nodes.resume(s.agreed.stamps)} // replaces the changes that were added so far
}

// addMissingTopics subscribes a node to the topics that it lacks, and adds their rows to its update.
func (f *feed) addMissingTopics(s *subscriber) {
	for _, t := range s.lacks {
		if s.topics[t] {
			continue // several new tasks need the same topic
		}
		p := f.part(t)
		if s.agreed.stamps.has(p.stamp(s.edge)) { // it still has these rows from its last session
			f.add(s, &p.resumed, func() packed.Frame { return p.resumedFrame(s.edge) })
		} else {
			f.add(s, &p.whole, func() packed.Frame { return p.frame(p.cells(), s.edge) })
		}
		s.topics[t] = true
		p.subscribers[s] = true
	}
}

// endRound forgets what the round has collected for a subscriber.
func (s *subscriber) endRound() {
	s.full = false
	s.agreed = agreement{}
	s.lacks = nil
	s.frames = nil
}

func (s *subscriber) hasTooManyTopics() bool { return len(s.topics) > 2*s.needed+spareTopics }

// add adds a frame to a node's update, and builds it unless shared has it.
func (f *feed) add(s *subscriber, shared *frames, build func() packed.Frame) {
	frame, built := (*shared)[s.edge]
	if !built {
		if *shared == nil {
			*shared = frames{}
		}
		frame = build()
		(*shared)[s.edge] = frame
	}
	if len(frame) > 0 {
		s.frames = append(s.frames, frame)
		f.due[s] = true
	}
}

func frameOf(m *api.Endpoints) packed.Frame {
	return packed.NewFrame(&api.EngineMessage{Kind: &api.EngineMessage_Endpoints{Endpoints: m}})
}
