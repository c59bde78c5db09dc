// Package examiner gathers the evidence that package problem examines, and has the leader examine it all the time.
package examiner

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
	"orch/engine/volume/drain"
)

type (
	request[T any]  = *connect.Request[T]
	response[T any] = *connect.Response[T]
)

// Cluster is the part of the API that an examination needs, from a client or from the leader's own server. Viewers may
// call all of it.
type Cluster interface {
	Info(context.Context, request[api.InfoRequest]) (response[api.InfoResponse], error)
	ListNodes(context.Context, request[api.ListNodesRequest]) (response[api.ListNodesResponse], error)
	ListStacks(context.Context, request[api.ListStacksRequest]) (response[api.ListStacksResponse], error)
	ListReleases(context.Context, request[api.ListReleasesRequest]) (response[api.ListReleasesResponse], error)
	ListTasks(context.Context, request[api.ListTasksRequest]) (response[api.ListTasksResponse], error)
	ListRoutes(context.Context, request[api.ListRoutesRequest]) (response[api.ListRoutesResponse], error)
	ListWebhooks(context.Context, request[api.ListWebhooksRequest]) (response[api.ListWebhooksResponse], error)
	ListBackups(context.Context, request[api.ListBackupsRequest]) (response[api.ListBackupsResponse], error)
	ListVolumes(context.Context, request[api.ListVolumesRequest]) (response[api.ListVolumesResponse], error)
	ListImages(context.Context, request[api.ListImagesRequest]) (response[api.ListImagesResponse], error)
	CheckNetworks(context.Context, request[api.CheckNetworksRequest]) (response[api.CheckNetworksResponse], error)
	ListImageStandings(
		context.Context, request[api.ListImageStandingsRequest],
	) (response[api.ListImageStandingsResponse], error)
	ListAcknowledgements(
		context.Context, request[api.ListAcknowledgementsRequest],
	) (response[api.ListAcknowledgementsResponse], error)
}

type messagePointer[T any] interface {
	*T
	proto.Message
}

// call returns the worded response of a method. An engine that is too old for the method has nothing to report. The
// response is never nil, even with an error. Ptr only says that *Response is a protobuf message.
func call[Request, Response any, Ptr messagePointer[Response]](
	ctx context.Context, method func(context.Context, request[Request]) (response[Response], error), req *Request,
) (Ptr, error) {
	r, err := method(ctx, connect.NewRequest(req))
	switch {
	case connect.CodeOf(err) == connect.CodeUnimplemented:
		return new(Response), nil
	case err != nil:
		return new(Response), err
	}
	return phrase.Worded(Ptr(r.Msg)), nil
}

// Gather returns the evidence that the engines have. Images and Networks return what only nodes know.
func Gather(ctx context.Context, c Cluster) (*problem.Evidence, error) {
	ev := &problem.Evidence{Now: time.Now()}
	var err error
	if ev.Info, err = call(ctx, c.Info, &api.InfoRequest{}); err != nil {
		return nil, err
	}
	// Without a leader, each call waits for one before its engine answers from its own state. The calls are concurrent,
	// so that these waits don't add up. Each sets other fields of ev.
	var calls errgroup.Group
	calls.Go(func() error {
		r, err := call(ctx, c.ListNodes, &api.ListNodesRequest{Advice: true})
		ev.Nodes, ev.Unfit = r.Nodes, r.Unfit
		ev.NodeAdvice = r.Advice
		return err
	})
	calls.Go(func() error { return gatherStacks(ctx, c, ev) })
	calls.Go(func() error { return gatherAcknowledgements(ctx, c, ev) })
	calls.Go(func() error {
		r, err := call(ctx, c.ListBackups, &api.ListBackupsRequest{})
		ev.Backups = r.Statuses
		return err
	})
	calls.Go(func() error {
		r, err := call(ctx, c.ListRoutes, &api.ListRoutesRequest{})
		ev.Routes = r.Routes
		return err
	})
	calls.Go(func() error {
		r, err := call(ctx, c.ListWebhooks, &api.ListWebhooksRequest{})
		ev.Webhooks = r.Webhooks
		return err
	})
	if err := calls.Wait(); err != nil {
		return ev, err
	}
	// Only a leader answers the other calls, and their errors would hide the finding that there is no leader.
	if !ev.IsLed() {
		return ev, nil
	}
	standings, err := call(ctx, c.ListImageStandings, &api.ListImageStandingsRequest{})
	if err != nil {
		return ev, err
	}
	ev.Standings = standings.Images
	return ev, gatherVolumes(ctx, c, ev)
}

// gatherStacks gets the stacks, and the newest release of those in which that has failed.
func gatherStacks(ctx context.Context, c Cluster, ev *problem.Evidence) error {
	stacks, err := call(ctx, c.ListStacks, &api.ListStacksRequest{})
	if err != nil {
		return err
	}
	ev.Stacks = stacks.Stacks
	ev.FailedReleases = map[string]*api.Release{}
	ev.HasSucceeded = map[string]bool{}
	ev.RestoreAdvice = map[string]string{}
	for _, s := range ev.Stacks {
		hasFailed := s.Outcome == api.OutcomeFailed
		if !hasFailed && !verdict.MayNeedRestore(s) {
			continue
		}
		r, err := call(ctx, c.ListReleases, &api.ListReleasesRequest{Stack: s.Stack})
		if err != nil && connect.CodeOf(err) != connect.CodeNotFound { // it may have been removed meanwhile
			return err
		}
		ev.RestoreAdvice[s.Stack] = verdict.RestoreAdvice(s, r.GetReleases())
		if hasFailed && len(r.GetReleases()) > 0 {
			ev.FailedReleases[s.Stack] = r.Releases[0] // the newest comes first
			ev.HasSucceeded[s.Stack] = slices.ContainsFunc(r.Releases, func(r *api.Release) bool {
				return r.Outcome == api.OutcomeSucceeded
			})
		}
	}
	return nil
}

// gatherVolumes gets the volumes, and the tasks of the drained nodes that have some.
func gatherVolumes(ctx context.Context, c Cluster, ev *problem.Evidence) error {
	if !ev.Info.Cluster.GetVolumesRecorded() {
		return nil // the cluster is from an older version, and has no rows of volumes yet
	}
	r, err := call(ctx, c.ListVolumes, &api.ListVolumesRequest{RowsOnly: true})
	if err != nil {
		return err
	}
	// Package problem relies on each volume having its row.
	ev.Volumes = slices.DeleteFunc(r.Volumes, func(v *api.VolumeStatus) bool { return v.Row == nil })
	trash, err := call(ctx, c.ListVolumes, &api.ListVolumesRequest{Trash: true, RowsOnly: true})
	if err != nil {
		return err
	}
	ev.Trash = slices.DeleteFunc(trash.Volumes, func(v *api.VolumeStatus) bool { return v.Row == nil })
	// In the trash, only an orphaned copy has a problem: its node came back after the volume was recovered.
	ev.Orphans = slices.DeleteFunc(slices.Clone(ev.Trash), func(v *api.VolumeStatus) bool { return v.Problem == "" })
	for _, n := range ev.Nodes {
		isTied := func(v *api.VolumeStatus) bool { return drain.IsTiedTo(v.Row, n) }
		if n.Availability != api.NodeDrain || !slices.ContainsFunc(ev.Volumes, isTied) {
			continue
		}
		tasks, err := call(ctx, c.ListTasks, &api.ListTasksRequest{Node: n.Id, NoNodeNames: true})
		if err != nil {
			return err
		}
		ev.Undrained = append(ev.Undrained, tasks.Tasks...)
	}
	return nil
}

// Images returns the stored images, with the engines and nodes that have them.
func Images(ctx context.Context, c Cluster) ([]*api.ListedImage, error) {
	r, err := call(ctx, c.ListImages, &api.ListImagesRequest{})
	return r.Images, err
}

// Networks returns the failures and notes of `orch network check`, from some nodes or, without any, from all.
func Networks(ctx context.Context, c Cluster, from []string) ([]*api.Finding, error) {
	if len(from) == 0 {
		from = []string{""} // a single request without a node asks all of them
	}
	found := make([][]*api.Finding, len(from))
	var work errgroup.Group
	for i, node := range from {
		work.Go(func() error {
			r, err := call(ctx, c.CheckNetworks, &api.CheckNetworksRequest{From: node})
			found[i] = slices.DeleteFunc(r.Findings, func(f *api.Finding) bool { return f.Ok && !f.Note })
			return err
		})
	}
	err := work.Wait()
	return slices.Concat(found...), err
}
