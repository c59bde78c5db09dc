package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html/template"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/web/tree"
)

// content renders what a page shows of the cluster state: an element with the id "main".
type content func(ctx context.Context, s *clusterState) (*tree.Element, error)

// layout is the data of the template of all pages.
type layout struct {
	Title, Address, Cluster string
	Section                 string // the address of the entry in Sections that the page belongs to
	Sections, Trail         []link
	Warning                 string // why what is shown may be old
	Zone                    string // of all times in the page
	Message                 badge
	Main                    template.HTML
}

// page serves a page. Its script then follows the changes.
func (s *session) page(w http.ResponseWriter, r *http.Request) {
	v, err := s.viewOf(r.URL)
	var main *tree.Element
	cs := &clusterState{}
	if err == nil {
		defer s.watcher.addViewer()()
		cs = s.watcher.fresh(r.Context())
		if cs == nil {
			http.Redirect(w, r, "/", http.StatusSeeOther) // the session has ended, or the client is gone
			return
		}
		if cs.info == nil { // it has never answered
			err = errors.New(cs.problem)
		} else {
			main, err = v.show.frame(r.Context(), cs)
		}
	}
	if err != nil {
		w.WriteHeader(statusOf(err))
		main = pageOf(card{}.element("problem", empty{
			Title: "This page can't be shown", Text: clients.Explain(err),
		}.element("why")))
	}
	data := layout{
		Title: cmp.Or(v.title, "Not found"), Address: r.URL.RequestURI(), Cluster: cs.info.GetCluster().GetName(),
		Sections: sections, Trail: v.trail, Message: s.takeMessage(), Main: template.HTML(main.Render()),
		Warning: cs.warning(), Zone: zoneText(time.Now()),
	}
	if len(v.trail) > 0 {
		data.Section = v.trail[0].Address
	}
	var out strings.Builder
	renderTemplate(&out, "layout", data)
	_, _ = io.WriteString(w, s.sign(out.String(), r.URL)) // an error means that the client is gone
}

// statusOf returns the HTTP status for an error of a view.
func statusOf(err error) int {
	switch connect.CodeOf(err) {
	case connect.CodeNotFound:
		return http.StatusNotFound
	case connect.CodePermissionDenied:
		return http.StatusForbidden
	case connect.CodeInvalidArgument, connect.CodeFailedPrecondition:
		return http.StatusBadRequest
	}
	if errors.Is(err, errNoPage) {
		return http.StatusNotFound
	}
	return http.StatusBadGateway
}

// element returns an element that a template renders from data. The template gets the id as .ID, the data as .Data and
// the place for the items as .Items.
func element(id, name string, data any, items ...*tree.Element) *tree.Element {
	id = term.Line(id) // it may contain a name from the cluster
	items = slices.DeleteFunc(items, func(e *tree.Element) bool { return e == nil })
	var out strings.Builder
	renderTemplate(&out, name, struct {
		ID    string
		Data  any
		Items template.HTML
	}{id, data, tree.Items})
	return &tree.Element{ID: id, HTML: out.String(), Items: items}
}

func renderTemplate(w io.Writer, name string, data any) {
	if err := templates().ExecuteTemplate(w, name, data); err != nil {
		fmt.Fprintf(w, "<p>%s</p>", template.HTMLEscapeString(err.Error()))
	}
}
