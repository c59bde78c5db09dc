package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/wake"
)

// Limits on the maintenance of a host name, which every node that serves routes gets.
const (
	maxMaintenanceMessage = 1 << 10 // bytes
	maxMaintenanceAllow   = 100     // addresses and networks
)

// SetMaintenance starts or ends the maintenance of a host name.
func (s *Server) SetMaintenance(
	ctx context.Context, r *connect.Request[api.SetMaintenanceRequest],
) (*connect.Response[api.SetMaintenanceResponse], error) {
	m, err := maintenanceOf(r.Msg)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	v := s.Store.View()
	if err := checkMaintenance(v, m.Host, r.Msg.On); err != nil {
		return nil, err
	}
	m.By = ca.From(ctx).ID
	command := &api.Command{Kind: &api.Command_SetMaintenance{
		SetMaintenance: &api.SetMaintenance{Maintenance: m, On: r.Msg.On},
	}}
	old := v.Maintenance(m.Host)
	wasOn := old != nil
	hasOtherDetails := old.GetMessage() != m.Message || !slices.Equal(old.GetAllow(), m.Allow)
	changed := r.Msg.On != wasOn || hasOtherDetails
	if changed {
		_, err = s.propose(ctx, command)
	} else { // a caller without the permission is refused even if there is nothing to do
		err = access.MayPropose(v, ca.From(ctx), command)
	}
	if err != nil {
		return nil, err
	}
	// Wait even if nothing has changed: this may be the second try that the error below asks for.
	epoch := s.Store.View().RouteSettings().GetEpoch()
	if !s.awaitNodes(ctx, epoch) {
		return nil, blocked("the change is stored, " +
			"but not all nodes have applied it yet: see `orch node ls`, and run the command again")
	}
	return connect.NewResponse(&api.SetMaintenanceResponse{Changed: changed, Epoch: epoch}), nil
}

// applyTimeout is how long SetMaintenance waits for the nodes.
const applyTimeout = 10 * time.Second

// awaitNodes reports whether the nodes that are up apply an epoch of the endpoint table in time. A script that starts
// maintenance can then rely on it in its next line.
func (s *Server) awaitNodes(ctx context.Context, epoch uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	for s.Followed != nil && s.Followed().Applied < epoch {
		if !wake.Sleep(ctx, 20*time.Millisecond) {
			return false
		}
	}
	return true
}

// maintenanceOf returns the maintenance that a request describes, or an error that names the invalid value.
func maintenanceOf(r *api.SetMaintenanceRequest) (*api.Maintenance, error) {
	host, problem := spec.RouteHost(r.Host)
	switch {
	case problem != "":
		return nil, fmt.Errorf("invalid hostname %q: %s", r.Host, problem)
	case !r.On && (r.Message != "" || len(r.Allow) > 0):
		return nil, errors.New("a message and an allow list only apply when maintenance is turned on")
	case len(r.Message) > maxMaintenanceMessage:
		return nil, fmt.Errorf("the message has %d bytes, and is limited to %d; for a whole page, use error_pages",
			len(r.Message), maxMaintenanceMessage)
	case slices.ContainsFunc([]rune(r.Message), unicode.IsControl):
		return nil, errors.New("the message must be one line of text; for a whole page, use error_pages")
	case len(r.Allow) > maxMaintenanceAllow:
		return nil, fmt.Errorf("the allow list has %d entries, and is limited to %d; use networks such as 10.0.0.0/8",
			len(r.Allow), maxMaintenanceAllow)
	}
	allow, err := parseNetworks(r.Allow)
	return &api.Maintenance{Host: host, Allow: allow, Message: r.Message}, err
}

// checkMaintenance returns why the maintenance of a host name can't be turned on or off, or nil. Without a route there
// is nothing to turn off, because Apply ends the maintenance of a name that loses its last one.
func checkMaintenance(v state.View, host string, on bool) error {
	if len(v.StacksServing(host)) == 0 {
		return noRouteError(v, host)
	}
	if old := v.IgnoringMaintenance(); on && len(old) > 0 {
		return blocked("orch on %s is too old for maintenance, and would keep serving %s: run `orch upgrade`",
			strings.Join(old, ", "), host)
	}
	return nil
}

// noRouteError returns the error for a host name without a route that maintenance can apply to.
func noRouteError(v state.View, host string) error {
	why := ""
	for _, svc := range v.Services() {
		if svc.Removed {
			continue
		}
		for _, r := range svc.Spec.GetRoutes() {
			switch {
			case r.Host == host: // StacksServing has left this route out, so it is a passthrough
				return blocked(
					`%s can't be in maintenance: with tls = "passthrough", only the tasks see its requests`, host)
			case slices.Contains(r.RedirectFrom, host):
				why = fmt.Sprintf("%s is only redirected to %s: give that hostname instead", host, r.Host)
			case spec.Covers(r.Host, host) && why == "":
				why = fmt.Sprintf("%s has no route of its own: give %q, which applies to all of its names",
					host, r.Host)
			}
		}
	}
	if why == "" {
		return notFound(v, "route", host)
	}
	return connect.NewError(connect.CodeFailedPrecondition, errors.New(why))
}
