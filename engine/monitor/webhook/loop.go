package webhook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/security/seal"
	"orch/internal/post"
	"orch/internal/wake"
)

// Each webhook has a goroutine that reads the engine's recent events. An event has two positions. Its number only
// counts within this engine's memory, and is what Since takes. Its Index identifies the log entry that caused it.
// After a delivery, the index is stored in the webhook's row, so a new leader continues from there. If the
// leader fails between the two, the event is sent twice.

// Loop sends events to webhooks while it runs. Only the leader may run it.
type Loop struct {
	Store loop.Store
	// Since returns the events from a number on, the number of the next one, and a channel that is closed when it
	// comes.
	Since func(from uint64) (events []*api.Event, next uint64, more <-chan struct{})
	// Note, if set, gets an event for each one that a webhook has missed.
	Note   func(*api.Event)
	Key    seal.Key
	Client *http.Client
	Logger *slog.Logger
}

const (
	// pollEvery is how often the loop looks for changed webhooks.
	pollEvery = 2 * time.Second
	// requestTimeout is how long a request may take.
	requestTimeout = 10 * time.Second
	// firstPause is the pause before an event is sent again; it doubles up to maxPause.
	firstPause, maxPause = time.Second, 5 * time.Minute
	// giveUpAfter is the age at which an event is dropped that a webhook didn't accept.
	giveUpAfter = time.Hour
)

const (
	notInLog   = 0 // the Index of an event that no log entry has caused
	noProgress = 0 // as an index to store, it leaves the stored one as it is
)

// Run runs the loop until ctx ends.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	served := map[string]context.CancelFunc{} // by settingsKey
	for {
		declared := map[string]bool{}
		for _, h := range l.Store.View().Webhooks() {
			key := settingsKey(h)
			declared[key] = true
			if served[key] == nil && !l.Store.View().IsRehearsal() { // a test restore sends nothing
				serving, stop := context.WithCancel(ctx)
				served[key] = stop
				r.Go(func() { l.serve(serving, h) })
			}
		}
		for key, stop := range served {
			if !declared[key] {
				stop()
				delete(served, key)
			}
		}
		if !r.Sleep(ctx, wake.Aligned(pollEvery)) {
			return nil
		}
	}
}

// settingsKey identifies a webhook with its settings, but without its progress. So its goroutine is only replaced if
// someone changes it.
func settingsKey(h *api.Webhook) string {
	return fmt.Sprintf("%q", []any{h.Name, h.Url, h.On, h.Stack, h.Format, h.Secret, h.Job, h.Template})
}

// serve sends a webhook the events that it hasn't got, one after the other.
func (l *Loop) serve(ctx context.Context, h *api.Webhook) {
	var from uint64   // the number of the next event to read
	isBacklog := true // the events are from before this call
	for {
		events, next, more := l.Since(from)
		if lost := next - from - uint64(len(events)); lost > 0 && !isBacklog {
			l.Logger.Warn("a webhook was too slow and misses events", "webhook", h.Name, "events", lost)
		}
		for i, e := range events {
			if !isNew(h, e, isBacklog) || !Wants(h, e) {
				continue
			}
			err := l.deliver(ctx, h, e)
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				l.reportMissed(h, e, err)
			}
			// An event that was given up counts as done, so that it doesn't hold up the later ones.
			l.storeProgress(ctx, h.Name, completedIndex(h, e, events[i+1:]), err)
		}
		from = next
		isBacklog = false
		select {
		case <-ctx.Done():
			return
		case <-more:
		}
	}
}

// isNew reports whether an event has yet to be offered to a webhook.
func isNew(h *api.Webhook, e *api.Event, isBacklog bool) bool {
	if e.Index == notInLog {
		// Nothing records whether it was sent. An older one may have been, so it is skipped.
		return !isBacklog
	}
	// h is the row from when serve began. That is enough, because serve reads each event only once.
	return e.Index > h.Index
}

// completedIndex returns the index of the log entry that a webhook is done with once it has got an event. It returns
// noProgress if that entry has caused further events for the webhook, which a new leader would otherwise skip. The
// events of an entry are added at once, so they are adjacent in one result of Since.
func completedIndex(h *api.Webhook, sent *api.Event, later []*api.Event) uint64 {
	if sent.Index == notInLog {
		return noProgress
	}
	for _, e := range later {
		if e.Index != sent.Index {
			break
		}
		if Wants(h, e) {
			return noProgress
		}
	}
	return sent.Index
}

// reportMissed reports that a delivery was given up. Other webhooks get that as an event.
func (l *Loop) reportMissed(h *api.Webhook, e *api.Event, err error) {
	l.Logger.Warn("a webhook missed an event", "webhook", h.Name, "event", e.Type, "error", err)
	if l.Note != nil && e.Type != failedType { // or two broken webhooks would report each other forever
		l.Note(&api.Event{
			Time: timestamppb.Now(), Scope: api.ScopeCluster, Type: failedType, Stack: h.Stack, Webhook: h.Name,
			Message: strings.ToValidUTF8(fmt.Sprintf("%s: %s was not delivered: %v", h.Name, e.Type, err), "?"),
		})
	}
}

// deliver sends an event until the webhook accepts or refuses it, or it is too old.
func (l *Loop) deliver(ctx context.Context, h *api.Webhook, e *api.Event) error {
	reported := false
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		err := l.Send(ctx, h, e)
		if err == nil || errors.Is(err, post.ErrRefused) || time.Since(e.Time.AsTime()) > giveUpAfter {
			return err
		}
		if !reported { // `orch webhook ls` says why nothing comes
			l.storeProgress(ctx, h.Name, noProgress, err)
			reported = true
		}
		if !wake.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// storeProgress stores the result of a delivery, and up to which log entry a webhook has got.
func (l *Loop) storeProgress(ctx context.Context, name string, index uint64, failed error) {
	m := &api.MarkWebhook{Name: name, Index: index}
	if failed != nil {
		m.Error = strings.ToValidUTF8(failed.Error(), "?")
	}
	_, err := l.Store.Propose(ctx, &api.Command{
		Time: timestamppb.Now(), Kind: &api.Command_MarkWebhook{MarkWebhook: m},
	})
	if err != nil && ctx.Err() == nil {
		l.Logger.Warn("cannot store how far a webhook has got: it may get events again", "webhook", name, "error", err)
	}
}
