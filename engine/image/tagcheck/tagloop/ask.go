package tagloop

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/image/tagcheck"
	"orch/engine/image/tags"
	"orch/engine/security/registry"
	"orch/engine/spec"
	"orch/engine/state"
)

const (
	askTimeout = 35 * time.Second // a little longer than a node waits for the registry
	// maxNodes is the number of nodes that get a query, as not every node may reach every registry.
	maxNodes = 3
)

var (
	errNoNode    = errors.New("no node with Docker that it may run on is up")
	errOldAgents = errors.New("the nodes that it may run on are too old to check tags; run `orch upgrade`")
)

// candidate is a node that can answer a query on behalf of a stack.
type candidate struct {
	node  *api.Node
	stack string
}

// askNodes sends a query to a few nodes in turn, until one has a result. Otherwise it returns the first problem, or an
// error if no node has answered.
func (l *Loop) askNodes(ctx context.Context, q tagcheck.Query) (*api.TagAnswer, error) {
	v := l.Store.View()
	nodes, err := candidates(v, q.Uses)
	var failure *api.TagAnswer
	for _, c := range nodes {
		var a *api.TagAnswer
		a, err = l.askNode(ctx, v, c, q)
		if err != nil {
			continue
		}
		if a.Problem != "" {
			a.Problem = fmt.Sprintf("node %s: %s", c.node.Name, a.Problem)
		}
		if isFinal(q, a) {
			return a, nil
		}
		if failure == nil {
			failure = a
		}
	}
	if failure != nil {
		return failure, nil
	}
	return nil, err
}

// isFinal reports whether there is no point in asking another node.
func isFinal(q tagcheck.Query, a *api.TagAnswer) bool {
	if a.RetryAfter != nil {
		return true // the registry wants no more requests
	}
	if a.Absent {
		return q.Kind != api.TagCreated // all nodes ask the same registry, but each has its own images
	}
	return a.Problem == ""
}

func (l *Loop) askNode(ctx context.Context, v state.View, c candidate, q tagcheck.Query) (*api.TagAnswer, error) {
	query := &api.TagQuery{Image: q.Image, Kind: q.Kind, Stack: c.stack}
	if q.Kind != api.TagCreated {
		login := registry.Select(v.RegistryLogins(), registry.HostOf(q.Image), c.stack)
		credential, err := registry.Open(l.Key, login)
		if err != nil {
			return &api.TagAnswer{Problem: err.Error()}, nil
		}
		query.Credential = credential
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	a, err := l.Ask(ctx, c.node.Id, &api.Ask{What: &api.Ask_Tag{Tag: query}})
	if err != nil {
		return nil, err
	}
	if a.GetTag() == nil {
		return nil, fmt.Errorf("node %s did not answer", c.node.Name)
	}
	return a.Tag, nil
}

// candidates returns the first few nodes that may run one of the uses, or why there are none. Those with its tasks
// come first: they have the image, have reached its registry, and could get the login anyway.
func candidates(v state.View, uses []tags.Use) ([]candidate, error) {
	var all []candidate
	whyNone := errNoNode
	consider := func(n *api.Node, u tags.Use) {
		if len(all) == maxNodes || !canRun(n, u) {
			return
		}
		if state.AgentSet(n) < state.KeepsTags {
			whyNone = errOldAgents
			return
		}
		if !slices.ContainsFunc(all, func(c candidate) bool { return c.node.Id == n.Id }) {
			all = append(all, candidate{n, u.Stack})
		}
	}
	for _, u := range uses {
		service, _, _ := strings.Cut(u.Programs[0].Name, "/") // a sidecar runs in the tasks of its service
		for t := range v.EachTaskOf(spec.ServiceID(u.Stack, service)) {
			if state.Live(t) {
				consider(v.Node(t.NodeId), u)
			}
		}
	}
	for _, n := range v.Nodes() {
		for _, u := range uses {
			consider(n, u)
		}
	}
	if len(all) == 0 {
		return nil, whyNone
	}
	return all, nil
}

// canRun reports whether a node, which may be nil, could run one of a use's programs now.
func canRun(n *api.Node, u tags.Use) bool {
	if n.GetStatus() != api.NodeUp || !spec.HasRuntime(n, api.RuntimeDocker) {
		return false
	}
	return slices.ContainsFunc(u.Programs, func(program *api.ServiceSpec) bool { return spec.Fits(program, n) })
}
