package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/trace"
	"orch/engine/security/outbound"
	"orch/engine/security/redact"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/internal/post"
)

// Send sends an event once. Errors don't contain the URL, which may have a token.
func (l *Loop) Send(ctx context.Context, h *api.Webhook, e *api.Event) error {
	if l.Store.View().IsRehearsal() {
		return fmt.Errorf("%w: this cluster is a rehearsal, which sends no webhooks", post.ErrRefused)
	}
	redactor := &redact.Redactor{View: l.Store.View()}
	e = redactor.Redact(e, "").(*api.Event)
	e = withAffectedServices(l.Store.View(), h, e)
	e = withQuorumRisk(l.Store.View(), h, e)
	if h.Job != "" {
		return l.runJob(ctx, h, e)
	}
	address, err := l.address(h)
	if err != nil {
		return fmt.Errorf("%w: cannot read the URL: %w", post.ErrRefused, err)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	v := l.Store.View()
	format := cmp.Or(h.Format, Format(address.Hostname()))
	client := l.clientFor(h)
	if format == api.FormatOTLP { // without a release, it is an empty request
		return post.Traces(ctx, client, address.String(), trace.Release(v, e.Stack, e.Release))
	}
	if query := address.Query(); format == api.FormatDiscord && !query.Has("wait") {
		query.Set("wait", "true") // or Discord doesn't report that it failed to save the message
		address.RawQuery = query.Encode()
	}
	body := Body(format, h.Template, v.Cluster().GetName(), e)
	return post.Send(ctx, client, address.String(), "application/json", body)
}

// Seal returns a webhook's URL as the state keeps it.
func Seal(key seal.Key, name, address string) ([]byte, error) {
	return key.Seal(sealName(name), []byte(address))
}

func sealName(name string) string { return "webhook/" + name }

// address returns a webhook's own URL, or the current value of its secret. Errors don't contain it.
func (l *Loop) address(h *api.Webhook) (*url.URL, error) {
	name, sealed := sealName(h.Name), h.Url
	if stack, secret, ok := strings.Cut(h.Secret, "/"); ok { // "STACK/NAME", or empty if it has its own URL
		name, sealed = h.Secret, l.Store.View().CurrentSecret(stack, secret).GetSealed()
	}
	text, err := l.Key.Open(name, sealed)
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(strings.TrimSpace(string(text)))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, errors.New("it doesn't start with https:// or http://")
	}
	return u, nil
}

// clientFor returns a client that only requests what a webhook may, also after a redirect.
func (l *Loop) clientFor(h *api.Webhook) *http.Client {
	client := *l.Client
	next := cmp.Or(client.Transport, http.DefaultTransport)
	client.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if err := outbound.Webhook(l.Store.View(), l.Key, h, r.URL); err != nil {
			r.Body.Close() // a RoundTripper has to, even if it fails
			return nil, post.Forbidden{Reason: err}
		}
		return next.RoundTrip(r)
	})
	return &client
}

type roundTripper func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// runJob starts a webhook's job with the text of an event as its last argument. The job retries by its own policy.
func (l *Loop) runJob(ctx context.Context, h *api.Webhook, e *api.Event) error {
	v := l.Store.View()
	job := v.Service(h.Job)
	switch {
	case job == nil:
		return fmt.Errorf("there is no job %q", h.Job)
	case state.ActiveRun(job) != nil:
		return fmt.Errorf("job %q still runs", h.Job) // deliver tries again later
	}
	command := append(slices.Clone(job.Spec.Task.Command), Fill(h.Template, v.Cluster().GetName(), e))
	_, err := l.Store.Propose(ctx, &api.Command{Time: timestamppb.Now(), Kind: &api.Command_StartRun{
		StartRun: &api.StartRun{ServiceId: h.Job, By: "webhook " + h.Name, Command: command},
	}})
	return err
}
