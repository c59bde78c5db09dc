package clusterapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/volume"
)

// UndeleteVolume takes a volume out of the trash. A copy that it replaces goes there.
func (s *Server) UndeleteVolume(
	ctx context.Context, r *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error) {
	var reversal, warning string // both need the state before the change
	undelete := func(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error) {
		c, err := volume.Undelete(v, r, by, now)
		if err != nil {
			return nil, err
		}
		reversal = volume.Reversal(v, c.GetPut())
		warning = advice.On(v, now).UndeleteWarning(c)
		return c, nil
	}
	out, err := s.commitDecision(ctx, r.Msg, undelete)
	if err == nil {
		out.Reverses = reversal
		out.Warning = warning
	}
	return respond(out, err)
}

// PurgeVolume deletes a volume in the trash for good.
func (s *Server) PurgeVolume(
	ctx context.Context, r *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error) {
	return respond(s.commitDecision(ctx, r.Msg, volume.Purge))
}

// AdoptVolume makes a copy the data of its volume.
func (s *Server) AdoptVolume(
	ctx context.Context, r *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error) {
	adopt := func(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error) {
		c, err := volume.Adopt(v, r, by, now)
		if err != nil {
			return nil, err
		}
		return c, mayAdopt(ctx, v, c.GetPut())
	}
	out, err := s.commitDecision(ctx, r.Msg, adopt)
	if err == nil && r.Msg.Only && len(out.Volumes) > 0 {
		out.Warning = volume.MergeWarning(s.Store.View(), out.Volumes[0])
	}
	return respond(out, err)
}

// AbandonVolume gives up data that is missing or out of reach.
func (s *Server) AbandonVolume(
	ctx context.Context, r *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error) {
	return respond(s.commitDecision(ctx, r.Msg, volume.Abandon))
}

// volumeDecision returns the change of rows that an operator asks for, or nil if there is nothing to do.
type volumeDecision func(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error)

// commitDecision commits the change that a request asks for, unless it is a dry run. decide may be called several
// times, if the rows change meanwhile.
func (s *Server) commitDecision(
	ctx context.Context, r *api.VolumeRequest, decide volumeDecision,
) (out *api.VolumeResponse, err error) {
	err = s.changeVolumes(ctx, r.Volume, func(v state.View) (*api.ChangeVolumes, error) {
		c, err := decide(v, r, ca.From(ctx).ID, time.Now())
		if err != nil {
			return nil, refusedOrUnavailable(withAdvice(v, err))
		}
		out = describeVolumeChange(v, c)
		if r.DryRun { // it proposes nothing, but is refused like the real request
			return nil, mayChangeVolumes(ctx, v, volume.Command(c))
		}
		audit.Describe(ctx, &api.AuditEntry{Detail: describeCopies(r, out)})
		return c, nil
	})
	if err != nil {
		return nil, err
	}
	if r.DryRun {
		return out, nil
	}
	// Return the rows as Apply has stored them, unless they are gone already.
	for i, row := range out.Volumes {
		if stored := s.Store.View().Volume(row.Key()); stored != nil {
			out.Volumes[i] = stored
		}
	}
	return out, nil
}

// describeVolumeChange sorts the rows of a change into those that remain and those that the cluster forgets.
// The latter are returned as they were before the change.
func describeVolumeChange(v state.View, c *api.ChangeVolumes) *api.VolumeResponse {
	out := &api.VolumeResponse{}
	for _, row := range c.GetPut() {
		// Purging a volume that orch doesn't manage leaves its data. Only the row goes, once its node has seen that.
		if row.Kind != api.VolumeManaged && row.Trash.GetPurge() {
			out.Forgotten = append(out.Forgotten, v.Volume(row.Key()))
		} else {
			out.Volumes = append(out.Volumes, row)
		}
	}
	for _, row := range c.GetDelete() {
		out.Forgotten = append(out.Forgotten, v.Volume(row.Key()))
	}
	return out
}

// describeCopies returns the nodes of the copies that a request has named, for the audit.
func describeCopies(r *api.VolumeRequest, out *api.VolumeResponse) string {
	var nodes []string
	all := slices.Concat(out.Volumes, out.Forgotten)
	for _, row := range all {
		// A change starts with a copy that the request has chosen. If an undelete brings back the copy on n1, and
		// trashes the one on n2 to make room for it, only n1 is named.
		isReplaced := row.InTrash() && !all[0].InTrash()
		if row.Id == r.Volume && !isReplaced && !slices.Contains(nodes, row.NodeName) {
			nodes = append(nodes, row.NodeName)
		}
	}
	return "on " + strings.Join(nodes, ", ")
}
