package web

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// routes is the view of all hostnames and their certificates.
func (s *session) routes(q url.Values) content {
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		r, err := clients.Call(ctx, s.client.ListRoutes, &api.ListRoutesRequest{})
		if err != nil {
			return nil, err
		}
		head := heading{Title: "Routes", Text: "The hostnames that the cluster serves, and their certificates."}
		shown, pages := paged(r.Routes, rowsPerPage, q, "page")
		return pageOf(head.element(), cs.routeTable(card{}, shown, r.Routes), pages.element("pages")), nil
	}
}

// routeTable lists some of all routes, sorted by hostname. The buttons act on a hostname, so its first row has them.
func (s *clusterState) routeTable(c card, routes, all []*api.RouteStatus) *tree.Element {
	var rows []row
	for i, r := range routes {
		target := cell{Links: []link{s.linkToService(r.Service)}, Note: r.HandOver}
		if r.Redirect != "" {
			target = cell{Text: "Redirects to " + r.Redirect, Note: r.HandOver}
		}
		var actions cell
		if i == 0 || routes[i-1].Host != r.Host {
			actions.Buttons = s.offer(routeButtons(r, stacksServing(r.Host, all))...)
		}
		rows = append(rows, row{fmt.Sprint(r.Host, r.Path, ":", r.Spec.GetPrefix(), ":", r.Service), []cell{
			{Text: r.Host + strings.TrimSuffix(r.Path, "/"), Address: s.routeAddress(r)}, s.routeState(r), target,
			routeCertificate(r, s.at), actions,
		}})
	}
	return table{card: c, Columns: []string{"Hostname", "State", "Service", "Certificate", ""}, Empty: empty{
		Title: "No routes yet", Text: "A route sends the requests for a hostname to a service, over HTTPS.",
		Code: "orch doc route",
	}}.element("routes", rows)
}

// routeAddress returns the URL of a route, or "" if it has no single one. Its service's URLs have the public port.
func (s *clusterState) routeAddress(r *api.RouteStatus) string {
	for _, text := range s.service(r.Service).GetUrls() {
		u, err := url.Parse(text)
		if err == nil && u.Hostname() == r.Spec.GetHost() && !strings.Contains(r.Host, "*") {
			port := strings.TrimPrefix(u.Host, u.Hostname()) // with its colon, or ""
			u.Host = r.Host + port
			u.Path = strings.TrimRight(r.Path, "/*")
			return u.String()
		}
	}
	return ""
}

// routeState says whether the requests of a route are served.
func (s *clusterState) routeState(r *api.RouteStatus) cell {
	c := r.Certificate
	stack, _ := spec.SplitServiceID(r.Service)
	switch {
	case r.Problem != "":
		return cell{State: badge{"not listening", bad}, Note: r.Problem}
	case r.Maintenance != nil:
		return cell{State: badge{"in maintenance", warn}, Note: r.Maintenance.Message}
	case c != nil && c.ExpiresAt == nil && c.State == api.CertificatePending:
		return cell{State: badge{"waiting", busy}}
	case c != nil && !c.ExpiresAt.AsTime().After(s.at): // it has expired, or was never issued
		return cell{State: badge{"no certificate", bad}}
	case r.OwnCertificate != nil && !r.OwnCertificate.ExpiresAt.AsTime().After(s.at): // it has expired, or is unusable
		return cell{State: badge{"no certificate", bad}}
	case r.HandOver != "" && !s.stack(stack).GetStopped():
		return cell{State: badge{"handing over", busy}}
	case r.Redirect != "":
		return cell{State: badge{"serving", good}}
	}
	return cell{State: routeBadge(s.verdictOf(r.Service))}
}

// routeBadge returns the state of a route by the health of its service. Its clients don't notice how a change is going.
func routeBadge(v verdict.Verdict) badge {
	if v.Health.State == api.HealthOK || v.Health.State == api.HealthDegraded {
		return badge{"serving", good}
	}
	if v.Health.State == api.HealthAsleep && v.Change.Cause.GetCode() == api.CauseTasks {
		return badge{"waking", busy} // the nodes hold its requests
	}
	return healthBadge(v)
}

// routeCertificate describes the certificate of a route. Unlike render.Certificate, it doesn't count down.
func routeCertificate(r *api.RouteStatus, now time.Time) cell {
	c := r.Certificate
	if c == nil {
		return cell{Note: render.Certificate(r)}
	}
	out := cell{State: badgeOf(c.State), Note: c.Reason}
	switch {
	case c.ExpiresAt == nil:
		out.Text = "" // none was issued yet, so there is no date
	case !c.ExpiresAt.AsTime().After(now):
		out.State, out.Text = badge{"expired", bad}, "on "+render.Day(c.ExpiresAt)
	case c.State == api.CertificateValid:
		out.Text = "until " + render.Day(c.ExpiresAt)
	case c.State == api.CertificateFailing:
		out.State, out.Text = badge{"renewal failing", warn}, "expires on "+render.Day(c.ExpiresAt)
	default:
		out.State, out.Text = badge{"renewing", busy}, "expires on "+render.Day(c.ExpiresAt)
	}
	if c.RetryAt != nil {
		out.Note = strings.TrimPrefix(out.Note+"; next attempt at "+render.ClockTime(c.RetryAt), "; ")
	}
	return out
}

// stacksServing returns the stacks that the maintenance of a hostname affects.
func stacksServing(host string, routes []*api.RouteStatus) (stacks []string) {
	for _, r := range routes {
		if r.Spec != nil && r.Spec.Host == host && spec.SeesRequests(r.Spec) {
			stack, _ := spec.SplitServiceID(r.Service)
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

func routeButtons(r *api.RouteStatus, stacks []string) (all []button) {
	host := map[string]string{"host": r.Host, "stack": strings.Join(stacks, " ")}
	if r.Certificate.GetState() == api.CertificateFailing {
		all = append(all, button{
			Label: "Retry", Action: "retry-route", Fields: map[string]string{"host": r.Host}, // all stacks share a CA
			Title: "Request the certificate now. CAs limit failed attempts, so fix the cause first.",
		})
	}
	switch {
	case r.Maintenance != nil:
		all = append(all, button{Label: "End maintenance", Action: "end-maintenance", Fields: host})
	case r.Redirect == "" && r.Spec != nil && spec.SeesRequests(r.Spec):
		all = append(all, button{
			Label: "Maintenance", Style: danger, Action: "start-maintenance", Fields: host,
			Dialog: &question{
				Title: "Put " + r.Host + " into maintenance?", Confirm: "Start maintenance",
				Text: []string{"Nodes answer the requests for all routes of this hostname with status 503. Tasks " +
					"keep running, and releases don't end it."},
				Inputs: []input{
					{Name: "message", Label: "Message for clients (optional)", IsOptional: true},
					{Name: "allow", Label: "Addresses or networks that still get through (optional)", IsOptional: true},
				},
			},
		})
	}
	return all
}

var routeActions = map[string]action{
	"retry-route": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		_, err := clients.Call(ctx, c.RetryRoute, &api.RetryRouteRequest{Host: f.Get("host")})
		return fmt.Sprintf("Requesting the certificate for %s again.", f.Get("host")), err
	},
	"start-maintenance": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		_, err := clients.Call(ctx, c.SetMaintenance, &api.SetMaintenanceRequest{
			Host: f.Get("host"), On: true, Message: f.Get("message"),
			Allow: strings.Fields(strings.ReplaceAll(f.Get("allow"), ",", " ")),
		})
		return f.Get("host") + " is in maintenance.", err
	},
	"end-maintenance": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		_, err := clients.Call(ctx, c.SetMaintenance, &api.SetMaintenanceRequest{Host: f.Get("host")})
		return fmt.Sprintf("The maintenance of %s has ended.", f.Get("host")), err
	},
}
