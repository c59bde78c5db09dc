package web

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/tunnels"
	"orch/engine/api"
)

// actions are the changes that forms may ask for. Each returns what to say if it succeeded. The cluster checks whether
// the operator may do it.
var actions = map[string]func(ctx context.Context, c clients.Cluster, f url.Values) (string, error){
	"stop": setStack(api.StackStop, "Stopping stack %s."), "start": setStack(api.StackStart, "Starting stack %s."),
	"rollback": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		n, err := strconv.ParseUint(f.Get("release"), 10, 64)
		if err != nil {
			return "", err
		}
		request := &api.RollbackStackRequest{Stack: f.Get("stack"), Release: n}
		r, err := answer(c.RollbackStack(ctx, connect.NewRequest(request)))
		text := fmt.Sprintf("Rolling stack %s back to release %d, as release %d.", f.Get("stack"), n, r.GetRelease())
		return strings.Join(append([]string{text}, r.GetWarnings()...), " "), err
	},
	"restart": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		_, err := c.RestartService(ctx, connect.NewRequest(&api.RestartServiceRequest{Service: f.Get("service")}))
		return "All tasks of " + f.Get("service") + " are being replaced.", err
	},
	"scale": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		n, err := strconv.ParseInt(f.Get("replicas"), 10, 32)
		if err != nil {
			return "", fmt.Errorf("%q is not a number", f.Get("replicas"))
		}
		_, err = c.ScaleService(ctx, connect.NewRequest(&api.ScaleServiceRequest{
			Service: f.Get("service"), Replicas: int32(n),
		}))
		return fmt.Sprintf("Scaling %s to %s.", f.Get("service"), cli.Counted(int(n), "replica")), err
	},
	"signal": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		_, err := c.SignalRollout(ctx, connect.NewRequest(&api.SignalRolloutRequest{
			Service: f.Get("service"), Signal: f.Get("signal"),
		}))
		return fmt.Sprintf("The rollout of %s received the signal %q.", f.Get("service"), f.Get("signal")), err
	},
}

func setStack(action, done string) func(context.Context, clients.Cluster, url.Values) (string, error) {
	return func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		_, err := c.SetStack(ctx, connect.NewRequest(&api.SetStackRequest{Name: f.Get("stack"), Action: action}))
		return fmt.Sprintf(done, f.Get("stack")), err
	}
}

// do makes the change that a form asks for, and leads back to its page, which shows the result.
func (s *session) do(w http.ResponseWriter, r *http.Request) {
	action := actions[r.PostFormValue("action")]
	if action == nil {
		http.Error(w, "there is no such action", http.StatusBadRequest)
		return
	}
	text, err := action(r.Context(), s.client, r.PostForm)
	if err != nil {
		text = clients.Explain(err)
	}
	s.tell(text)
	back := r.PostFormValue("back")
	if !strings.HasPrefix(back, "/") || strings.HasPrefix(back, "//") || strings.ContainsRune(back, '\\') {
		back = "/" // not to another site
	}
	http.Redirect(w, r, back, http.StatusSeeOther)
}

// run runs a command in a task, and sends its output as it comes.
func (s *session) run(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	command := &api.TunnelCommand{Argv: []string{"sh", "-c", r.PostFormValue("command")}}
	start := &api.TunnelStart{Target: r.PostFormValue("task"), What: &api.TunnelStart_Command{Command: command}}
	l, err := tunnels.Open(r.Context(), s.client, start)
	if err != nil {
		fmt.Fprintln(w, clients.Explain(err))
		return
	}
	defer l.Close()
	out := flushing{w, http.NewResponseController(w)}
	result, err := l.Print(out, out)
	switch {
	case err != nil:
		fmt.Fprintln(w, clients.Explain(err))
	case result.Error != "":
		fmt.Fprintln(w, result.Error)
	case result.ExitCode != 0:
		fmt.Fprintf(w, "(exit code %d)\n", result.ExitCode)
	}
}

// flushing sends what is written to it at once.
type flushing struct {
	io.Writer
	response *http.ResponseController
}

// Write implements io.Writer.
func (f flushing) Write(b []byte) (int, error) {
	n, err := f.Writer.Write(b)
	if err == nil {
		err = f.response.Flush()
	}
	return n, err
}
