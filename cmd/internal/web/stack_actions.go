package web

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

var stackActions = map[string]action{
	"stop": setStack(api.StackStop, "Stopping stack %s."), "start": setStack(api.StackStart, "Starting stack %s."),
	"refresh": refreshStack,
	"rollback": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		n, err := strconv.ParseUint(f.Get("release"), 10, 64)
		if err != nil {
			return "", err
		}
		request := &api.RollbackStackRequest{Stack: f.Get("stack"), Release: n, Accept: strings.Fields(f.Get("accept"))}
		r, err := clients.Call(ctx, c.RollbackStack, request)
		text := fmt.Sprintf("Rolling stack %s back to release %d, as release %d.", f.Get("stack"), n, r.GetRelease())
		if !r.GetChanged() {
			text = fmt.Sprintf("Nothing changed: stack %s already matches release %d.", f.Get("stack"), n)
		}
		return strings.TrimSpace(text + " " + render.UnusedSnapshots(r)), orWarnings(r, err)
	},
}

func setStack(action, done string) action {
	return func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		_, err := clients.Call(ctx, c.SetStack, &api.SetStackRequest{Name: f.Get("stack"), Action: action})
		return fmt.Sprintf(done, f.Get("stack")), err
	}
}
