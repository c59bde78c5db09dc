package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// evil is a text that a task, an image or a node may have chosen.
const evil = "<script>alert(1)</script>\x1b[31m\u202egnp"

// cluster is a cluster with a stack of one service, on one node.
type cluster struct {
	clients.Cluster // nil: other methods aren't called
	mu              sync.Mutex
	tasks           []*api.Task
	did             []string
	down            error
	role            string
	details         *api.InspectServiceResponse
	earlier         uint64 // the release that the service can be rolled back to; 0: none
}

func newFake(tasks int) *cluster {
	c := &cluster{role: api.RoleDeploy, details: &api.InspectServiceResponse{}}
	for i := range tasks {
		c.tasks = append(c.tasks, &api.Task{
			Id: fmt.Sprintf(
				"shop/web.%d#1",
				i+1,
			), SlotId: fmt.Sprintf("shop/web.%d", i+1), ServiceId: "shop/web", NodeId: "n",
			Attempt: 1, Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_RUNNING, Ready: true},
		})
	}
	return c
}

// set changes the state of a task.
func (c *cluster) set(i int, ready bool, message string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tasks[i] = proto.CloneOf(c.tasks[i])
	c.tasks[i].Status.Ready, c.tasks[i].Status.Message = ready, message
}

func respond[T any](c *cluster, m *T) (*connect.Response[T], error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.down != nil {
		return nil, c.down
	}
	return connect.NewResponse(m), nil
}

func (c *cluster) Info(
	context.Context,
	*connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	return respond(c, &api.InfoResponse{Cluster: &api.Cluster{Name: "prod"}, Role: c.role, Leader: "n"})
}

func (c *cluster) ListNodes(
	context.Context, *connect.Request[api.ListNodesRequest],
) (*connect.Response[api.ListNodesResponse], error) {
	return respond(c, &api.ListNodesResponse{Nodes: []*api.Node{{Id: "n", Name: evil, Status: "up"}}, Leader: "n"})
}

func (c *cluster) ListNetworks(
	context.Context, *connect.Request[api.ListNetworksRequest],
) (*connect.Response[api.ListNetworksResponse], error) {
	return respond(c, &api.ListNetworksResponse{})
}

func (c *cluster) ListTasks(
	context.Context, *connect.Request[api.ListTasksRequest],
) (*connect.Response[api.ListTasksResponse], error) {
	c.mu.Lock()
	tasks := slices.Clone(c.tasks)
	c.mu.Unlock()
	return respond(c, &api.ListTasksResponse{Tasks: tasks})
}

func (c *cluster) ListServices(
	context.Context, *connect.Request[api.ListServicesRequest],
) (*connect.Response[api.ListServicesResponse], error) {
	return respond(c, &api.ListServicesResponse{Stacks: []*api.StackStatus{{
		Stack: "shop", Release: 1,
		Services: []*api.ServiceStatus{{Name: "web", Image: evil, Reason: evil, Converged: true}},
	}}})
}

func (c *cluster) GetUsage(
	context.Context, *connect.Request[api.GetUsageRequest],
) (*connect.Response[api.GetUsageResponse], error) {
	return nil, errors.New("no leader")
}

func (c *cluster) Events(
	context.Context, *connect.Request[api.EventsRequest],
) (*connect.ServerStreamForClient[api.Event], error) {
	return nil, errors.New("no events")
}

func (c *cluster) ListReleases(
	context.Context, *connect.Request[api.ListReleasesRequest],
) (*connect.Response[api.ListReleasesResponse], error) {
	return respond(c, &api.ListReleasesResponse{Releases: []*api.Release{
		{Stack: "shop", Number: 1, Cause: evil, CreatedAt: timestamppb.Now(), Spec: &api.StackSpec{Name: "shop"}},
	}})
}

func (c *cluster) ListRoutes(
	context.Context, *connect.Request[api.ListRoutesRequest],
) (*connect.Response[api.ListRoutesResponse], error) {
	return respond(c, &api.ListRoutesResponse{})
}

func (c *cluster) ListStacks(
	context.Context, *connect.Request[api.ListStacksRequest],
) (*connect.Response[api.ListStacksResponse], error) {
	return respond(c, &api.ListStacksResponse{})
}

func (c *cluster) ListBackups(
	context.Context, *connect.Request[api.ListBackupsRequest],
) (*connect.Response[api.ListBackupsResponse], error) {
	return respond(c, &api.ListBackupsResponse{})
}

func (c *cluster) ListWebhooks(
	context.Context, *connect.Request[api.ListWebhooksRequest],
) (*connect.Response[api.ListWebhooksResponse], error) {
	return respond(c, &api.ListWebhooksResponse{})
}

func (c *cluster) ListAllowances(
	context.Context, *connect.Request[api.ListAllowancesRequest],
) (*connect.Response[api.ListAllowancesResponse], error) {
	return respond(c, &api.ListAllowancesResponse{})
}

func (c *cluster) ListImages(
	context.Context, *connect.Request[api.ListImagesRequest],
) (*connect.Response[api.ListImagesResponse], error) {
	return respond(c, &api.ListImagesResponse{})
}

func (c *cluster) ListVolumes(
	context.Context, *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	return respond(c, &api.ListVolumesResponse{})
}

func (c *cluster) RestartService(
	_ context.Context, r *connect.Request[api.RestartServiceRequest],
) (*connect.Response[api.ApplyResponse], error) {
	if c.role == api.RoleView {
		return nil, connect.NewError(connect.CodePermissionDenied, errors.New("you may only view"))
	}
	c.did = append(c.did, "restart "+r.Msg.Service)
	return respond(c, &api.ApplyResponse{})
}

// browser is a client of a page.
type browser struct {
	testing.TB
	http.Client
	url string
}

// serve serves the page of a cluster, and returns a browser that has logged in with key.
func serve(t testing.TB, c *cluster) (key string, b *browser) {
	logins, key := SingleUseLogins(c)
	b = visit(t, listen(t, logins))
	if code, text := b.get("/login?key=" + key); code != http.StatusOK {
		t.Fatalf("cannot log in: %d %s", code, text)
	}
	return key, b
}

// listen serves a page, and returns its URL.
func listen(t testing.TB, logins Logins) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	work.Go(func() { _ = Serve(t.Context(), l, logins) })
	t.Cleanup(work.Wait)
	return "http://" + l.Addr().String()
}

// visit returns a new browser.
func visit(t testing.TB, address string) *browser {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &browser{t, http.Client{Jar: jar}, address}
}

func (b *browser) get(path string) (int, string) {
	b.Helper()
	r, err := b.Get(b.url + path)
	if err != nil {
		b.Fatal(err)
	}
	return b.read(r)
}

func (b *browser) read(r *http.Response) (int, string) {
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		b.Fatal(err)
	}
	return r.StatusCode, string(text)
}

// token returns the token in the forms of a page.
func (b *browser) token() string {
	_, text := b.get("/")
	_, rest, _ := strings.Cut(text, `name="token" value="`)
	token, _, _ := strings.Cut(rest, `"`)
	return token
}

func TestSessions(t *testing.T) {
	used, b := serve(t, newFake(1))
	for _, path := range []string{"/", "/stack/shop", "/live?page=/", "/login", "/login?key=", "/login?key=" + used} {
		r, err := http.Get(b.url + path)
		if err != nil || r.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s without a session: %v, %v", path, r, err)
			continue
		}
		r.Body.Close()
	}
	stolen := http.Client{Jar: b.Jar}
	address, _ := url.Parse(b.url)
	cookies := b.Jar.Cookies(address)
	if code, _ := b.post("/logout", url.Values{"token": {b.token()}}, nil); code != http.StatusUnauthorized {
		t.Errorf("logout: %d", code)
	}
	stolen.Jar.SetCookies(address, cookies)
	if r, err := stolen.Get(b.url + "/"); err != nil || r.StatusCode != http.StatusUnauthorized {
		t.Errorf("a cookie from before the logout: %v, %v", r, err)
	}
}

func (b *browser) post(path string, form url.Values, headers map[string]string) (int, string) {
	b.Helper()
	r, err := http.NewRequest(http.MethodPost, b.url+path, strings.NewReader(form.Encode()))
	if err != nil {
		b.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for name, value := range headers {
		r.Header.Set(name, value)
	}
	answer, err := b.Do(r)
	if err != nil {
		b.Fatal(err)
	}
	return b.read(answer)
}

func TestActions(t *testing.T) {
	c := newFake(1)
	_, b := serve(t, c)
	form := url.Values{"action": {"restart"}, "service": {"shop/web"}, "back": {"//evil.test/"}}
	if code, _ := b.post("/do", form, nil); code != http.StatusForbidden {
		t.Errorf("without a token: %d", code)
	}
	form.Set("token", b.token())
	for name, value := range map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "http://evil.test"} {
		if code, _ := b.post("/do", form, map[string]string{name: value}); code != http.StatusForbidden {
			t.Errorf("from another site, by %s: %d", name, code)
		}
	}
	if len(c.did) > 0 {
		t.Errorf("the cluster has done %q", c.did)
	}
	if code, text := b.post("/do", form, nil); code != http.StatusOK || !strings.Contains(text, "are being replaced") {
		t.Errorf("got %d, %s", code, text)
	}
	c.role = api.RoleView
	if _, text := b.post("/do", form, nil); !strings.Contains(text, "you may only view") {
		t.Errorf("a viewer isn't told: %s", text)
	}
	if _, text := b.get("/service/shop/web"); strings.Contains(text, "Restart the service") {
		t.Error("a viewer is offered to restart a service")
	}
	if len(c.did) != 1 {
		t.Errorf("the cluster has done %q", c.did)
	}
}

// Nothing that comes from a cluster is more than text.
func TestInjection(t *testing.T) {
	c := newFake(1)
	c.set(0, false, evil)
	_, b := serve(t, c)
	unknown := "/stack/" + url.PathEscape(evil)
	for _, path := range []string{"/", "/stack/shop", "/service/shop/web", "/events", unknown} {
		_, text := b.get(path)
		if strings.Contains(text, "<script>a") || strings.ContainsAny(text, "\x1b\u202e") {
			t.Errorf("%s isn't escaped", path)
		}
		if !strings.Contains(text, "&lt;script&gt;") && path != "/events" {
			t.Errorf("%s doesn't show the text: %s", path, text)
		}
	}
}

// events returns the server-sent events of a page, as "name data".
func (b *browser) events(page string) func() string {
	r, err := b.Get(b.url + "/live?page=" + url.QueryEscape(page))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { r.Body.Close() })
	lines := bufio.NewScanner(r.Body)
	lines.Buffer(nil, 8<<20)
	return func() string {
		b.Helper()
		name := ""
		for lines.Scan() {
			if text, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
				name = text
			}
			if text, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				return name + " " + text
			}
		}
		b.Fatalf("the stream has ended: %v", lines.Err())
		return ""
	}
}

// A browser gets what changes, and learns when the cluster doesn't answer.
func TestLive(t *testing.T) {
	c := newFake(1000)
	_, b := serve(t, c)
	next := b.events("/")
	first := next()
	if !strings.HasPrefix(first, `patch [{"op":"set","id":"main"`) || len(first) < 100_000 {
		t.Errorf("first: %.200s", first)
	}
	for got := first; !strings.Contains(got, "Nothing needs you"); { // the doctor may answer later
		got = next()
	}
	c.set(7, false, "it broke")
	if got := next(); !strings.Contains(got, "it broke") || len(got) > 1000 {
		t.Errorf("after a change of one task: %.2000s", got)
	}
	c.mu.Lock()
	c.down = errors.New("no engine answers")
	c.mu.Unlock()
	if got := next(); !strings.HasPrefix(got, `problem "`) || !strings.Contains(got, "no engine answers") {
		t.Errorf("without the cluster: %.200s", got)
	}
	if got := next(); got != `patch [{"op":"remove","id":"attention:state"}]` {
		t.Errorf("the page still says that all is well: %.200s", got)
	}
	c.mu.Lock()
	c.down = nil
	c.mu.Unlock()
	if got := next(); got != `problem ""` {
		t.Errorf("after its return: %.200s", got)
	}
}

// BenchmarkLive renders and compares the page of a cluster with 1,000 tasks, of which one changes.
func BenchmarkLive(b *testing.B) {
	c := newFake(1000)
	s := newSession(b.Context(), c)
	show := s.overview(nil)
	for i := 0; b.Loop(); i++ {
		c.set(7, i%2 == 0, "")
		cs, err := s.watcher.fetch(b.Context(), nil)
		if err == nil {
			_, err = show(b.Context(), cs)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}
