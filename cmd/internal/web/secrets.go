package web

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"path"
	"slices"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// secrets is the view of the secrets and their users. It shows neither values nor digests.
func (s *session) secrets(q url.Values) content {
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		r, err := clients.Call(ctx, s.client.ListSecrets, &api.ListSecretsRequest{})
		if err != nil {
			return nil, err
		}
		values := map[string][]*api.SecretValue{}
		for _, v := range r.Secrets {
			id := secretRowID(v)
			values[id] = append(values[id], v)
		}
		ids, pages := paged(slices.Sorted(maps.Keys(values)), rowsPerPage, q, "page")
		rows := mapped(ids, func(id string) row { return row{id, cs.secretCells(values[id])} })
		head := heading{Title: "Secrets", Text: "Values are stored encrypted, and are never shown here."}
		list := table{Columns: []string{"Secret", "Stack", "Changed", "Used by"}, Empty: empty{
			Title: "No secrets yet", Text: "Declare one in a playbook with `secret()`, or create one for all stacks.",
			Code: "orch secret create NAME FILE",
		}}
		return pageOf(head.element(), list.element("secrets", rows), pages.element("pages")), nil
	}
}

// secretRowID returns the id of the row that shows a value. The value's own id would reveal its digest in the HTML.
func secretRowID(v *api.SecretValue) string {
	id := path.Join(v.Stack, v.Name)
	if v.Stack == "" {
		id += " " // keeps the cluster's secret "shop/key" apart from the secret "key" of stack shop
	}
	return id
}

// secretCells describes a secret by the values of it that are kept.
func (s *clusterState) secretCells(values []*api.SecretValue) []cell {
	stack := cell{Text: cmp.Or(values[0].Stack, "All stacks")}
	if s.stack(values[0].Stack) != nil {
		stack.Address = pathOf("stack", values[0].Stack)
	}
	changed := cell{Note: "Only earlier values are kept, for rollbacks."}
	var users cell
	var webhooks []string
	isOutdated := map[string]bool{} // by service
	for _, v := range values {
		if v.Current {
			changed = cell{Text: dayAndMinute(v.CreatedAt)}
			if v.External {
				stack.Note = "Its own value, instead of the cluster's"
			}
			if v.ExpiresAt != nil {
				changed.Note = "Expires " + dayAndMinute(v.ExpiresAt)
			}
			users.Note = v.Note
			webhooks = v.Webhooks
		}
		for _, id := range v.Services {
			isOutdated[id] = isOutdated[id] || !v.Current
		}
	}
	for _, id := range slices.Sorted(maps.Keys(isOutdated)) {
		user := s.linkToService(id)
		if isOutdated[id] {
			user.Text += " (earlier value)"
		}
		users.Links = append(users.Links, user)
	}
	for _, name := range webhooks {
		users.Links = append(users.Links, link{Text: "webhook " + name})
	}
	if users.IsEmpty() {
		users.Note = "No service"
	}
	return []cell{{Text: values[0].Name}, stack, changed, users}
}
