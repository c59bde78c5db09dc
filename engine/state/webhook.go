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
	if h.GetName() == "" || len(h.Url) == 0 && h.Job == "" {
		return refuse(Invalid, "a webhook needs a name and a URL")
	}
	h = proto.CloneOf(h)
	h.Index, h.Error, h.At = w.index, "", nil // it gets what happens from now on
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

func (w *writer) markWebhook(m *api.MarkWebhook) error {
	h := w.Webhook(m.GetName())
	if h == nil {
		return nil // it was removed meanwhile
	}
	h = proto.CloneOf(h)
	h.Index, h.Error, h.At = max(h.Index, m.Index), m.Error, w.now
	w.put(webhookTable, h)
	return nil
}

// declareWebhooks makes the webhooks of a stack's playbook those of s; nil: it has none. They stay if the release is
// rolled back, as that is when they are needed.
func (w *writer) declareWebhooks(stack string, s *api.StackSpec) {
	declared := map[string]bool{}
	for _, n := range s.GetNotify() {
		h := &api.Webhook{
			Name: stack + "/" + n.Name, Declared: true, Stack: stack, On: n.On, Format: n.Format, Template: n.Template,
			Index: w.index - 1,
		}
		switch {
		case n.Job:
			h.Job = h.Name
		case spec.IsClusterSecret(spec.Find(s.Secrets, n.Name)):
			h.Secret = SecretID("", n.Name)
		default:
			h.Secret = SecretID(stack, n.Name)
		}
		if old := w.Webhook(h.Name); old != nil && slices.Equal(old.On, h.On) { // else it would get past events
			h.Index, h.Error, h.At = old.Index, old.Error, old.At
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
