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
	"orch/engine/security/outbound"
	"orch/engine/state"
	"orch/internal/post"
)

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
