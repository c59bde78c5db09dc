package web

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// action makes the change that a form asks for, and returns what to say if that succeeded. The cluster checks whether
// the operator may do it. An error of type warnings comes with a success.
type action func(ctx context.Context, c clients.Cluster, f url.Values) (string, error)

// warnings are what the cluster has warned about while it made a change.
type warnings []string

func (w warnings) Error() string {
	return strings.Join(cli.Texts(w, asSentence), " ")
}

// orWarnings returns the error of a call that makes a release, or else its warnings, or nil.
func orWarnings(r *api.ApplyResponse, err error) error {
	if err == nil && len(r.Warnings) > 0 {
		return warnings(r.Warnings)
	}
	return err
}

// messageOf returns the message for the result of an action.
func messageOf(text string, err error) badge {
	if w, ok := errors.AsType[warnings](err); ok {
		return badge{text + " " + w.Error(), warn}
	}
	if err != nil {
		return badge{clients.Explain(err), bad}
	}
	return badge{text, good}
}

// actionNamed returns an action, or nil.
func actionNamed(name string) action {
	for _, some := range []map[string]action{
		stackActions, serviceActions, rolloutActions, nodeActions, routeActions, jobActions, volumeActions,
		backupActions, imageActions, remedyActions, acknowledgementActions,
	} {
		if a := some[name]; a != nil {
			return a
		}
	}
	return nil
}

// do makes the change that a form asks for, and leads back to its page, which shows the result.
func (s *session) do(w http.ResponseWriter, r *http.Request) {
	act := actionNamed(r.PostFormValue("action"))
	if act == nil {
		http.Error(w, "there is no such action", http.StatusBadRequest)
		return
	}
	message := messageOf(act(r.Context(), s.client, r.PostForm))
	s.tell(message.Text, message.Tone)
	back := r.PostFormValue("back")
	if !isLocalPath(back) {
		back = "/"
	}
	http.Redirect(w, r, back, http.StatusSeeOther)
}

// isLocalPath reports whether a browser that is sent to an address stays on this site. It reads "//host" as another
// site, after it has turned backslashes into slashes and removed tabs and line breaks (https://url.spec.whatwg.org).
func isLocalPath(address string) bool {
	if !strings.HasPrefix(address, "/") || strings.HasPrefix(address, "//") {
		return false
	}
	return !strings.ContainsAny(address, "\\\t\r\n")
}
