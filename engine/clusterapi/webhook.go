package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/webhook"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/spec"
)

// PutWebhook creates or replaces a webhook. A webhook either sends events to a URL, or starts a job with them. The URL
// may contain a token, so it is stored encrypted, and only its host is shown.
func (s *Server) PutWebhook(
	ctx context.Context, r *connect.Request[api.PutWebhookRequest],
) (*connect.Response[api.PutWebhookResponse], error) {
	m := r.Msg
	h := &api.Webhook{
		Name: m.Name, Host: hostOf(m.Url), On: m.On, Stack: m.Stack, Job: m.Job, Template: m.Template,
		Format: cmp.Or(m.Format, webhook.Format(hostOf(m.Url))), CreatedBy: ca.From(ctx).ID,
	}
	err := spec.CheckTemplate(m.Template)
	formats := []string{api.FormatJSON, api.FormatSlack, api.FormatDiscord, api.FormatOTLP}
	switch {
	case err != nil:
		return nil, invalid("%v", err)
	case strings.Contains(m.Name, "/"):
		return nil, invalid("names with a / are reserved for webhooks that playbooks declare")
	case m.Job == "" && h.Host == "":
		return nil, invalid("a webhook's URL must start with https:// or http:// and a host name")
	case m.Job != "" && s.Store.View().Service(m.Job).GetSpec().GetMode() != api.ModeJob:
		return nil, invalid("there is no job %q; `orch job ls` lists them", m.Job)
	case m.Job != "" && m.Format != "":
		return nil, invalid("a job receives plain text: leave out the format")
	case !slices.Contains(formats, h.Format):
		return nil, invalid("unknown format %q: use json, slack, discord or otlp", h.Format)
	case h.Format == api.FormatOTLP && len(h.On) > 0:
		return nil, invalid("with the format otlp, each release that ends is sent as a trace: leave the events out")
	}
	for _, pattern := range m.On {
		if err := spec.CheckEventType(pattern); err != nil {
			return nil, invalid("%v", err)
		}
	}
	if h.Url, err = webhook.Seal(s.Key, h.Name, m.Url); err != nil {
		return nil, connect.NewError(connect.CodeInternal, err)
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: h.Host + h.Job}) // whichever it has
	_, err = s.propose(ctx, &api.Command{Kind: &api.Command_PutWebhook{PutWebhook: h}})
	return respond(&api.PutWebhookResponse{}, err)
}

// hostOf returns the host of an HTTP or HTTPS URL, with its port, or "" for anything else.
func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") {
		return ""
	}
	return u.Host
}

// ListWebhooks returns all webhooks without their URLs.
func (s *Server) ListWebhooks(
	context.Context, *connect.Request[api.ListWebhooksRequest],
) (*connect.Response[api.ListWebhooksResponse], error) {
	out := &api.ListWebhooksResponse{}
	for _, h := range s.Store.View().Webhooks() {
		h = proto.CloneOf(h)
		h.Url = nil
		out.Webhooks = append(out.Webhooks, h)
	}
	return connect.NewResponse(out), nil
}

// RemoveWebhook removes a webhook.
func (s *Server) RemoveWebhook(
	ctx context.Context, r *connect.Request[api.RemoveWebhookRequest],
) (*connect.Response[api.RemoveWebhookResponse], error) {
	gone := &api.RemoveWebhook{Name: r.Msg.Name}
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_RemoveWebhook{RemoveWebhook: gone}})
	return respond(&api.RemoveWebhookResponse{}, err)
}

// TestWebhook sends a webhook an event that nothing has caused.
func (s *Server) TestWebhook(
	ctx context.Context, r *connect.Request[api.TestWebhookRequest],
) (*connect.Response[api.TestWebhookResponse], error) {
	h := s.Store.View().Webhook(r.Msg.Name)
	if h == nil {
		return nil, notFound(s.Store.View(), "webhook", r.Msg.Name)
	}
	if s.Notify == nil {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("this engine sends no events"))
	}
	if err := s.storeAuditEntry(ctx); err != nil {
		return nil, err
	}
	err := s.Notify(ctx, h, &api.Event{
		Time: timestamppb.Now(), Scope: api.ScopeCluster, Type: "webhook.test", Message: "by " + ca.From(ctx).ID,
	})
	// Store the result, so that a successful test clears the webhook's last error.
	mark := &api.MarkWebhook{Name: h.Name}
	if err != nil {
		mark.Error = err.Error()
	}
	_, storeErr := s.propose(ctx, &api.Command{Kind: &api.Command_MarkWebhook{MarkWebhook: mark}})
	if err != nil {
		return nil, blocked("%s: %w", cmp.Or(h.Host, h.Name), err)
	}
	if storeErr != nil {
		// A new error lacks the reason that asks for a retry, which would send the event again.
		return nil, connect.NewError(connect.CodeOf(storeErr),
			fmt.Errorf("the test was delivered, but its result could not be stored: %v", errors.Unwrap(storeErr)))
	}
	return connect.NewResponse(&api.TestWebhookResponse{}), nil
}
