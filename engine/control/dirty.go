package control

import (
	"maps"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/state"
	"orch/internal/span"
)

// Dirty is the set of services to plan for, and when. A simulation uses it as the leader's loop does. For each pass,
// its owner calls Take, plans for those services, gives the result to Note, and then reports the changes of the state
// to Changed.
type Dirty struct {
	// All maps are by service id.
	due        map[string]bool             // are due now; to mark a service is to add it here
	dueAt      map[string]time.Time        // are due at these times
	awaitRoom  map[string]bool             // are due when room may have become free
	awaitNodes map[string]bool             // are due when the nodes have made progress beyond followed
	crowded    map[string]bool             // are due when any node changes
	focus      map[string]*reconcile.Focus // which slots their next plans have to read

	followed state.NodeProgress
}

// NewDirty returns a set in which these services are due.
func NewDirty(due []*api.Service) *Dirty {
	d := &Dirty{
		due: map[string]bool{}, dueAt: map[string]time.Time{}, awaitRoom: map[string]bool{},
		awaitNodes: map[string]bool{}, crowded: map[string]bool{}, focus: map[string]*reconcile.Focus{},
	}
	for _, s := range due {
		d.due[s.Id] = true
	}
	return d
}

// idleTimeout is how long the loop sleeps at most. It then plans for all services, in case a change was missed. That
// costs more in a large cluster, so sleepUntil adds a millisecond for each task.
const idleTimeout = 30 * time.Second

func (d *Dirty) markAll(v state.View) {
	d.focus = map[string]*reconcile.Focus{}
	for _, s := range v.Services() {
		d.due[s.Id] = true
	}
}

// retry marks the services of a pass that wasn't carried out. Their next plans read all slots, instead of relying on
// the focus from that pass.
func (d *Dirty) retry(services []string) {
	for _, id := range services {
		d.due[id] = true
		delete(d.focus, id)
	}
}

// Take removes the services that are due, and returns their sorted ids.
func (d *Dirty) Take(now time.Time) []string {
	for id, at := range d.dueAt {
		if !now.Before(at) {
			d.due[id] = true
			delete(d.dueAt, id)
		}
	}
	ids := slices.Sorted(maps.Keys(d.due))
	d.due = map[string]bool{} // a cleared map takes as long to range over as when it was full
	// The coming pass decides anew what these services wait for, and Note records that.
	for _, id := range ids {
		delete(d.dueAt, id)
		delete(d.awaitRoom, id)
		delete(d.awaitNodes, id)
		delete(d.crowded, id)
	}
	return ids
}

// Note records when the services of a pass are due again.
func (d *Dirty) Note(p Pass) {
	maps.Copy(d.dueAt, p.Wake)
	for id, f := range p.Focus {
		if f == nil {
			delete(d.focus, id)
		} else {
			d.focus[id] = f
		}
	}
	for _, id := range p.AwaitRoom {
		d.awaitRoom[id] = true
	}
	for _, id := range p.AwaitNodes {
		d.awaitNodes[id] = true
	}
	for _, id := range p.Crowded {
		d.crowded[id] = true
	}
}

// noteProgress marks the services that wait for the nodes, if those have made progress: they have applied more of the
// endpoint table, reported their tasks after a restart, or have other numbers of requests in flight.
func (d *Dirty) noteProgress(f state.NodeProgress) {
	if f.Applied == d.followed.Applied && f.Reports == d.followed.Reports &&
		maps.Equal(f.InFlight, d.followed.InFlight) && maps.Equal(f.Requests, d.followed.Requests) {
		return
	}
	d.followed = f
	for id := range d.awaitNodes {
		d.due[id] = true
	}
}

// sleepUntil returns when the loop has to plan again, even if nothing changes.
func (d *Dirty) sleepUntil(v state.View, now time.Time) time.Time {
	_, tasks := v.Size()
	return span.Earlier(now.Add(idleTimeout+time.Duration(tasks)*time.Millisecond), d.Next())
}

// Next returns when the next service is due even if nothing changes, or the zero time.
func (d *Dirty) Next() (at time.Time) {
	for _, t := range d.dueAt {
		at = span.Earlier(at, t)
	}
	return at
}
