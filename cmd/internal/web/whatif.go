package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
	"orch/playbooks"
	"orch/playbooks/eval"
)

// previewTimeout is how long a preview may take. It exceeds frameTimeout, as a plan may have to ask registries.
const previewTimeout = time.Minute

// whatIf is the view of what would happen if a node were lost, or a playbook deployed. The leader simulates it when
// the page is loaded. The result stays until the next load, while the choices in the forms follow the cluster.
func (s *session) whatIf(q url.Values) content {
	var result *tree.Element
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		// A page is rendered for its GET, and again each time its live stream connects. Only the GET has to simulate.
		if result == nil && isLive(ctx) {
			result = s.previews.find(q.Encode())
		}
		if result == nil {
			page := pageContext(ctx)
			ctx, cancel := context.WithTimeout(page, previewTimeout)
			defer cancel()
			result = s.preview(ctx, q)
			if result != nil && page.Err() == nil { // if the page was closed, the result may only report that
				s.previews.keep(q.Encode(), result)
			}
		}
		choice := struct {
			Nodes, Stacks            []string
			Node, Stack, Name, Value string
		}{Node: q.Get("node"), Stack: q.Get("stack"), Name: q.Get("name"), Value: q.Get("value")}
		choice.Nodes, choice.Stacks = spec.Names(cs.sortedNodes()), cli.Texts(cs.stacks, (*api.StackStatus).GetStack)
		head := heading{Title: "What if", Text: "Simulate a failure or a change on a copy of the cluster's state. " +
			"The cluster itself does not change."}
		return pageOf(
			head.element(), element("choice", "what-if-forms", choice), result,
			element("paste", "what-if-playbook", s.submitted()),
		), nil
	}
}

// preview returns the result of a simulation or the error that it ended with, or nil if the query asks for none.
func (s *session) preview(ctx context.Context, q url.Values) *tree.Element {
	var result *tree.Element
	var err error
	switch {
	case q.Get("node") != "":
		result, err = s.loss(ctx, q.Get("node"))
	case q.Get("stack") != "":
		result, err = s.plan(ctx, q.Get("stack"), q.Get("name"), q.Get("value"))
	case q.Has("playbook"):
		result, err = s.planned(ctx, &api.PlanRequest{Bundle: bundleOf(s.submitted())})
	default:
		return nil
	}
	if err != nil {
		return group("result", "column", notice{Tone: bad, Title: link{Text: "This can't be simulated"}}.element("why"),
			card{}.element("error", whatIfText(clients.Explain(err))))
	}
	return result
}

func (s *session) loss(ctx context.Context, node string) (*tree.Element, error) {
	r, err := clients.Call(ctx, s.client.PreviewLoss, &api.PreviewLossRequest{Node: node})
	if err != nil {
		return nil, err
	}
	var rows []row
	unplaced := 0
	slices.SortFunc(r.Tasks, func(a, b *api.PlannedTask) int { return cli.CompareIDs(a.Replaces, b.Replaces) })
	for i, t := range r.Tasks {
		to := cell{Text: t.Node, Address: pathOf("node", t.Node)}
		if t.Node == "" {
			to = cell{State: badge{"nowhere", bad}, Note: cmp.Or(t.Reason, "it would wait for its node to return")}
			unplaced++
		}
		rows = append(rows, row{strconv.Itoa(i), []cell{{Text: cmp.Or(t.Replaces, t.Slot)}, to}})
	}
	verdict := notice{Tone: good, Title: link{Text: "The cluster would tolerate the loss of " + node}}
	switch {
	case r.NoQuorum:
		verdict = notice{Tone: bad, Title: link{Text: "The cluster would lose its quorum"}, Text: []string{
			"The cluster would have no leader. Tasks on other nodes would keep running, but you could not make " +
				"changes, and failed tasks would not be replaced.",
		}}
	case len(r.Risk.GetSites()) > 0:
		verdict = notice{Tone: bad, Title: link{Text: prose.FirstFew(r.Risk.Sites) + " would go down"}, Text: []string{
			"That would last until the node returns, or until you recover or redeploy what is tied to it.",
		}}
	case unplaced > 0:
		verdict = notice{Tone: bad, Title: link{Text: cli.Counted(unplaced, "task") + " could not be replaced"}}
	case len(r.Risk.GetVolumes()) > 0:
		verdict = notice{Tone: warn, Title: link{Text: "Some data is only on " + node}}
	}
	if unplaced < len(rows) && !r.NoQuorum {
		verdict.Text = append(verdict.Text, fmt.Sprintf(
			"The replacements would be ready %s after the node is marked as down, plus their own startup time.",
			r.Takes.AsDuration().Round(100*time.Millisecond)))
	}
	return group("result", "column", verdict.element("verdict"), riskTable(r.Risk), table{
		Title: "Without " + node, Columns: []string{"Task", "New node"},
		Empty: empty{Title: "No task would move"},
	}.element("moves", rows)), nil
}

// riskTable lists the sites and the data that depend on a node. It returns nil if r is nil.
func riskTable(r *api.NodeRisk) *tree.Element {
	if r == nil {
		return nil
	}
	var rows []row
	add := func(name string, result cell) {
		rows = append(rows, row{strconv.Itoa(len(rows)), []cell{{Text: name}, result}})
	}
	for _, site := range r.Sites {
		add(site, cell{State: badge{"down", bad}})
	}
	for _, v := range r.Volumes {
		result := badge{"needs recovery", warn}
		if v.Unprotected {
			result = badge{"lost", bad}
		}
		add(v.Id, cell{State: result, Note: v.Protection})
	}
	return table{
		Title: "What depends on " + r.Node, Columns: []string{"Site or volume", "Without the node"},
	}.element("risks", rows)
}

// whatIfText returns text whose lines and indentation matter.
func whatIfText(text string) *tree.Element {
	return element("text", "what-if-text", strings.Split(strings.TrimRight(text, "\n"), "\n"))
}

// plan plans the newest playbook of a stack with another value for one parameter.
func (s *session) plan(ctx context.Context, stack, name, value string) (*tree.Element, error) {
	p, err := clients.Call(ctx, s.client.GetPlaybook, &api.GetPlaybookRequest{Stack: stack})
	if err != nil {
		return nil, err
	}
	params := map[string]any{}
	if p.ParamsJson != "" {
		if err := json.Unmarshal([]byte(p.ParamsJson), &params); err != nil {
			return nil, fmt.Errorf("cannot read the parameters of release %d: %w", p.Release, err)
		}
	}
	name = strings.TrimSpace(name)
	if name != "" {
		params[name] = value
	}
	text, err := json.Marshal(params)
	if err != nil {
		return nil, err
	}
	return s.planned(ctx, &api.PlanRequest{Bundle: p.Bundle, ParamsJson: string(text)})
}

// submit keeps the text of a playbook, which is too long for an address, and leads to its plan.
func (s *session) submit(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.playbook = strings.ReplaceAll(r.PostFormValue("playbook"), "\r\n", "\n")
	s.mu.Unlock()
	http.Redirect(w, r, "/what-if?playbook#result", http.StatusSeeOther)
}

func (s *session) submitted() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.playbook
}

// bundleOf returns a playbook with the whole library. Only the leader evaluates it, which has a sandbox for that.
func bundleOf(text string) *api.Bundle {
	b, all := &api.Bundle{Root: "playbook.star"}, map[string][]byte{}
	for file, content := range playbooks.LibraryFolder(".") {
		all[spec.LibraryPrefix+file] = content
	}
	all[b.Root] = []byte(text)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		b.Files = append(b.Files, &api.BundleFile{Path: path, Content: all[path]})
	}
	b.Hash = eval.BundleHash(b)
	return b
}

func (s *session) planned(ctx context.Context, request *api.PlanRequest) (*tree.Element, error) {
	plan, err := clients.Call(ctx, s.client.Plan, request)
	if err != nil {
		return nil, err
	}
	shown, note, err := render.PlanAfterFailure(ctx, s.client, plan.Plan)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	render.PrintPlan(&out, shown)
	out.WriteString(note)
	return card{Title: "Plan"}.element("result", whatIfText(out.String())), nil
}
