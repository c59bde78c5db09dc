package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// Webhooks returns all webhooks, sorted by name.
func (v View) Webhooks() []*api.Webhook {
	return list[*api.Webhook](v, webhookTable, "")
}

// Webhook returns a webhook by its name, or nil.
func (v View) Webhook(name string) *api.Webhook { return get[*api.Webhook](v, webhookTable, name) }

func (w *writer) putWebhook(h *api.Webhook) error {
	hasReceiver := len(h.GetUrl()) > 0 || h.GetJob() != ""
	if h.GetName() == "" || !hasReceiver {
		return refuse(Invalid, "a webhook needs a name and a URL")
	}
	h = proto.CloneOf(h)
	h.Index = w.index // it gets what happens from now on
	h.Error, h.At = "", nil
	w.put(webhookTable, h)
	return nil
}

func (w *writer) removeWebhook(m *api.RemoveWebhook) error {
	h := w.Webhook(m.GetName())
	if h == nil {
		return refuse(NotFound, "there is no webhook %q; `orch webhook ls` lists them", m.GetName())
	}
	if h.Declared {
		return refuse(InUse, "webhook %q is declared by the playbook of stack %q: remove it there", h.Name, h.Stack)
	}
	w.delete(webhookTable, h)
	return nil
}

// markWebhook records up to which entry a webhook has been sent its events, and how the last attempt ended.
func (w *writer) markWebhook(m *api.MarkWebhook) error {
	h := w.Webhook(m.GetName())
	if h == nil {
		return nil // it was removed meanwhile
	}
	h = proto.CloneOf(h)
	h.Index = max(h.Index, m.Index)
	h.Error = m.Error
	h.At = w.now
	w.put(webhookTable, h)
	return nil
}

// declareWebhooks replaces the webhooks of a stack's playbook with those in s, which may be nil. They stay if the
// release is rolled back, as that is when they are needed.
func (w *writer) declareWebhooks(stack string, s *api.StackSpec) {
	declared := map[string]bool{}
	for _, n := range s.GetNotify() {
		// n.Name is the job to run for each event, or the secret that has the URL.
		h := &api.Webhook{
			Name: stack + "/" + n.Name, Declared: true, Stack: stack, On: n.On, Format: n.Format, Template: n.Template,
			Index: w.index - 1, // it also gets the events of this entry
		}
		switch {
		case n.Job:
			h.Job = h.Name
		case spec.IsClusterSecret(spec.Find(s.Secrets, n.Name)):
			h.Secret = SecretID(ownedByCluster, n.Name)
		default:
			h.Secret = SecretID(stack, n.Name)
		}
		if old := w.Webhook(h.Name); old != nil && slices.Equal(old.On, h.On) {
			// It continues where it was. With other kinds of events it starts now, or it would get past ones.
			h.Index = old.Index
			h.Error = old.Error
			h.At = old.At
		}
		declared[h.Name] = true
		w.put(webhookTable, h)
	}
	for _, h := range w.Webhooks() {
		if h.Declared && h.Stack == stack && !declared[h.Name] {
			w.delete(webhookTable, h)
		}
	}
}
