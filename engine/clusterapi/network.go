package clusterapi

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// ListNetworks returns the networks of all stacks, with their services and tasks.
func (s *Server) ListNetworks(
	context.Context, *connect.Request[api.ListNetworksRequest],
) (*connect.Response[api.ListNetworksResponse], error) {
	v := s.Store.View()
	out := &api.ListNetworksResponse{}
	byID := map[string]*api.NetworkStatus{}
	for _, n := range v.Networks() {
		byID[n.Id] = &api.NetworkStatus{Network: n}
		out.Networks = append(out.Networks, byID[n.Id])
	}
	for _, svc := range v.Services() {
		for name, address := range svc.Addresses {
			if n := byID[state.NetworkID(svc.Stack, name)]; n != nil {
				n.Services = append(n.Services, &api.NetworkMember{Id: svc.Id, Address: address})
			}
		}
	}
	for _, t := range v.Tasks() {
		if !state.OnNetworks(t) {
			continue
		}
		node, status := v.Node(t.NodeId).GetName(), memberState(t)
		for name, address := range t.Addresses {
			if n := byID[state.NetworkID(v.Service(t.ServiceId).GetStack(), name)]; n != nil {
				n.Tasks = append(n.Tasks, &api.NetworkMember{Id: t.Id, Address: address, Node: node, State: status})
			}
		}
	}
	return connect.NewResponse(out), nil
}

// memberState returns a task's part in the traffic of its networks.
func memberState(t *api.Task) string {
	rotation := state.RotationOf(t)
	switch {
	case rotation == state.In:
		return api.MemberReady
	case rotation == state.Draining:
		return api.MemberDraining
	case rotation == state.Out && t.Desired == api.TaskDesired_TASK_DESIRED_STOP:
		return api.MemberStopping
	}
	return api.MemberStarting
}

// CheckNetworks has nodes check whether they reach each other.
func (s *Server) CheckNetworks(
	ctx context.Context, r *connect.Request[api.CheckNetworksRequest],
) (*connect.Response[api.CheckNetworksResponse], error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	v := s.Store.View()
	nodes := v.Nodes()
	if r.Msg.From != "" {
		n, err := findNode(v, r.Msg.From)
		if err != nil {
			return nil, err
		}
		nodes = []*api.Node{n}
	}
	slices.SortFunc(nodes, func(a, b *api.Node) int { return strings.Compare(a.Name, b.Name) })
	all := make([][]*api.Finding, len(nodes))
	var work sync.WaitGroup
	for i, n := range nodes {
		work.Go(func() {
			a, err := s.checkNetworksOn(ctx, n)
			if err != nil {
				all[i] = []*api.Finding{{Node: n.Name, What: api.CheckNode, Text: "it can't be asked: " + err.Error()}}
				return
			}
			all[i] = a.Findings
		})
	}
	work.Wait()
	checks := slices.Concat(all...)
	for i, n := range nodes {
		if path := s.brokenPathTo(v, n, checks); path != nil {
			all[i] = append(all[i], path)
		}
	}
	return connect.NewResponse(&api.CheckNetworksResponse{Findings: slices.Concat(all...)}), nil
}

// brokenPathTo returns a failed check if a node is down only because it is cut off from this engine, which leads.
func (s *Server) brokenPathTo(v state.View, n *api.Node, checks []*api.Finding) *api.Finding {
	if n.Status != api.NodeDown {
		return nil
	}
	return problem.BrokenPath(n.Name, v.Node(s.NodeID).GetName(), s.Engines.Engines(), checks)
}

// checkNetworksOn has one node check whether it reaches the others.
func (s *Server) checkNetworksOn(ctx context.Context, n *api.Node) (*api.Answer, error) {
	if n.Status != api.NodeUp {
		return nil, errors.New(phrase.Worded(n).StatusReason)
	}
	// It may need a moment after an election; if it doesn't connect, Ask returns the error.
	s.Nodes.AwaitConnected(ctx, n.Id)
	return s.Nodes.Ask(ctx, n.Id, &api.Ask{What: &api.Ask_Check{Check: &api.CheckQuery{Now: timestamppb.Now()}}})
}
