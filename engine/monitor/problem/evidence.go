// Package problem finds the problems of a cluster, each with the next step, for `orch doctor`, the web UI and the
// leader. It alone words findings, judges their severity and folds consequences into their cause; callers only lay them
// out. It is pure, and only needs what the API returns, so a client can examine a cluster of an older version.
//
// Evidence.Examine returns the findings of one moment. On the leader, a Watch follows them over time: it raises a
// problem that has lasted, and ends one that has stayed away. Either stores a row (api.Problem), which causes an event.
// An event may follow another one that tells the same news; a webhook that gets the first then skips it.
package problem

import (
	"slices"
	"time"

	"orch/engine/api"
)

// Evidence is what is known about a cluster at one time. Its phrases are worded.
type Evidence struct {
	Now      time.Time
	Info     *api.InfoResponse
	Nodes    []*api.Node
	Unfit    map[string]string // why an engine can't do its work, by node
	Stacks   []*api.StackStatus
	Routes   []*api.RouteStatus
	Webhooks []*api.Webhook
	Network  []*api.Finding      // the checks that have failed, and the notes
	Volumes  []*api.VolumeStatus // with their rows
	Backups  []*api.BackupStatus
	Images   []*api.ListedImage
	// Standings says which of the images that services run have newer versions.
	Standings []*api.ImageStanding
	// NodeAdvice has an entry for each node that is down or drained, by id, unless the engine is older.
	NodeAdvice map[string]*api.Advice
	// FailedReleases has the newest release of the stacks in which that has failed.
	FailedReleases map[string]*api.Release
	// HasSucceeded tells which of those stacks have an earlier release that succeeded.
	HasSucceeded map[string]bool
	// RestoreAdvice has the way back for the stacks whose refresh has failed and may have changed their data.
	RestoreAdvice map[string]string
	// RecentChecks has the results of CheckStack for the stacks that have just been updated. Only clients gather it.
	RecentChecks map[string][]*api.ServiceProblem
	// Undrained has the tasks of the drained nodes that have volumes.
	Undrained []*api.Task
	// Orphans has the copies that nodes have come back with after their volumes were recovered.
	Orphans []*api.VolumeStatus
	// Trash has all copies in the trash, with their rows.
	Trash []*api.VolumeStatus
	// NetworkError is why the nodes could not be asked to check their networks.
	NetworkError error
	// Acknowledgements has those that haven't expired.
	Acknowledgements []*api.Acknowledgement
}

// downNode returns the first node that is down and matches, or the zero value.
func (ev *Evidence) downNode(matches func(*api.Node) bool) Subject {
	for _, n := range ev.Nodes {
		if n.Status == api.NodeDown && matches(n) {
			return subject(KindNode, n.Name)
		}
	}
	return Subject{}
}

// nodeNamed returns a node, or nil.
func (ev *Evidence) nodeNamed(name string) *api.Node {
	if i := slices.IndexFunc(ev.Nodes, func(n *api.Node) bool { return n.Name == name }); i >= 0 {
		return ev.Nodes[i]
	}
	return nil
}

// leaderName returns the name of the leader's node, or "" if that isn't among the nodes.
func (ev *Evidence) leaderName() string {
	for _, n := range ev.Nodes {
		if n.Id == ev.Info.GetLeader() {
			return n.Name
		}
	}
	return ""
}
