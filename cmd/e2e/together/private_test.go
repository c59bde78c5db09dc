package together

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	agenttask "orch/agent/task"
	"orch/cmd/e2e/inprocess"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	deploycommands "orch/cmd/orch/deploy"
	"orch/cmd/orch/manage"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/control/loop"
	"orch/engine/dispatch"
	"orch/engine/monitor/webhook"
	"orch/engine/security/ca"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/internal/testseed"
)

// TestValuesStayPrivate puts a random marker into every string of a stack that can hold a value. It deploys, changes
// and fails the stack, and looks for the markers in all that a viewer, another team, a webhook and a CI log receive.
func TestValuesStayPrivate(t *testing.T) {
	evaluateWithoutChildren(t)
	t.Setenv("ORCH_HOME", t.TempDir())
	for _, file := range []string{"zebra.star", "compose.yaml"} {
		t.Run(file, func(t *testing.T) {
			random := testseed.Rand(t)
			synctest.Test(t, func(t *testing.T) {
				m := newMarkedStack(t, random, file)
				var log string
				for _, tag := range []string{"1", "2", "bad"} {
					arguments := m.write(tag)
					log += m.inCI(append([]string{"plan"}, arguments...)...)
					log += m.inCI(append([]string{"plan", "-o", "json"}, arguments...)...)
					log += m.inCI(append([]string{"deploy", "--yes", "--accept", "empty-data"}, arguments...)...)
				}
				log += m.inCI("rollback", "zebra", "1", "--yes")
				require.Contains(t, log, "task.env[", "it still names what changes")
				require.Contains(t, log, "it printed", "and why a task has failed")
				m.requireNoMarker("a CI log", log)

				for method, response := range m.readAll("viewer", true) {
					m.requireNoMarker("a viewer's "+method, response)
				}
				for method, response := range m.readAll(team, true) {
					m.requireNoMarker("another team's "+method, response)
					require.NotContains(t, response, "app:1", method)
				}
				for method, response := range m.readAll(team, false) {
					require.NotContains(t, response, "zebra", method)
				}
				m.requireNoMarker("a webhook", m.sendEvents())

				events := m.readAll(admin, true)["Events"]
				require.Contains(t, events, "it printed z", "its own team gets the whole message")
			})
		})
	}
}

// markedStack is a cluster with the stack zebra, a viewer, and an operator who is limited to other stacks.
type markedStack struct {
	*shell
	t       *testing.T
	random  *rand.Rand
	file    string
	dir     string
	markers []string
}

func newMarkedStack(t *testing.T, random *rand.Rand, file string) *markedStack {
	m := &markedStack{shell: newShell(), t: t, random: random, file: file, dir: t.TempDir()}
	require.NoError(t, m.AddTarget("off", 0))
	require.NoError(t, addTeam(t.Context(), m.client(admin)))
	key, err := ca.NewKey()
	require.NoError(t, err)
	request := &api.AddOperatorRequest{Name: "viewer", Role: api.RoleView}
	request.Csr, err = ca.Request(key)
	require.NoError(t, err)
	_, err = m.client(admin).AddOperator(t.Context(), connect.NewRequest(request))
	require.NoError(t, err)

	m.Break("app:bad", crash, -1, -1)
	m.Fate = func(task *api.Task) simulate.Fate { return simulate.Fate{Output: m.printedBy(task)} }
	return m
}

// printedBy returns the last words of a task that prints the markers which it can read, as a program that has parsed
// them would. The real agent's code has concealed its secrets.
func (m *markedStack) printedBy(task *api.Task) string {
	as := dispatch.Assignment(m.State.View(), m.key.Open, task)
	var printed []string
	for _, marker := range m.markers {
		if strings.Contains(as.Spec.String(), marker) || strings.Contains(as.String(), "name "+marker) {
			printed = append(printed, marker)
		}
	}
	return agenttask.NewConcealer(as).Conceal("it printed " + strings.Join(printed, ", ") + "; ")
}

// newMarker returns a value such as people choose, or such as programs generate.
func (m *markedStack) newMarker() string {
	alphabets := []string{"abcdefghijklmnopqrstuvwxyz", "0123456789", "0123456789abcdef", "ABCDEFabcdef0123456789"}
	alphabet := alphabets[m.random.IntN(len(alphabets))]
	marker := []byte("z") // so that YAML reads no number
	for range 8 + m.random.IntN(16) {
		marker = append(marker, alphabet[m.random.IntN(len(alphabet))])
	}
	m.markers = append(m.markers, string(marker))
	return string(marker)
}

// write writes the stack's file with new markers, and returns the arguments that deploy it.
func (m *markedStack) write(tag string) []string {
	template, err := os.ReadFile(filepath.Join(privateFiles, m.file))
	require.NoError(m.t, err)
	_, text, _ := strings.Cut(string(template), "\n") // without the comment
	text = regexp.MustCompile("MARK").ReplaceAllStringFunc(text, func(string) string { return m.newMarker() })
	path := filepath.Join(m.dir, m.file)
	require.NoError(m.t, os.WriteFile(path, []byte(strings.ReplaceAll(text, "TAG", tag)), 0o600))
	if m.file == "zebra.star" {
		return []string{path, "--set", "p=" + m.newMarker()}
	}
	require.NoError(m.t, os.WriteFile(filepath.Join(m.dir, ".env"), []byte("P="+m.newMarker()), 0o600))
	return []string{path}
}

// privateFiles is absolute, because scripts change the working directory.
var privateFiles, _ = filepath.Abs("testdata/private")

// inCI runs a command of the admin as if it had no terminal, and returns its output.
func (m *markedStack) inCI(arguments ...string) string {
	var out strings.Builder
	ctx, cancel := context.WithCancel(clients.WithoutValues(clients.WithClient(m.t.Context(), m.client(admin))))
	defer cancel()
	ctx = context.WithValue(ctx, stderrKey{}, &out)
	root := inprocess.Root(&out, &out, slices.Concat(deploycommands.Commands(), manage.Commands()))
	root.SetIn(strings.NewReader(""))
	done := make(chan int, 1)
	go func() { done <- cli.Execute(ctx, root, arguments, clients.Explain) }()
	require.True(m.t, m.advanceUntil(func() bool { return len(done) > 0 }), "%s hasn't ended", arguments)
	if !slices.Contains(arguments, "json") {
		m.t.Logf("$ orch %s\n%s", strings.Join(arguments, " "), &out)
	}
	return out.String()
}

// readAll calls every method that viewers may call, and returns the responses by method.
func (m *markedStack) readAll(operator string, namesStack bool) map[string]string {
	responses := map[string]string{}
	for procedure, method := range api.Methods() {
		isRead := api.PolicyOf(procedure).GetCaller() == api.MethodPolicy_VIEWER
		if isRead && strings.Contains(procedure, apiconnect.ClusterServiceName) {
			responses[string(method.Name())] = m.call(operator, procedure, method, namesStack)
		}
	}
	return responses
}

// requestFor returns the JSON of a request about the node n1 and, if asked, about zebra.
func (m *markedStack) requestFor(method protoreflect.MethodDescriptor, namesStack bool) []byte {
	request := dynamicpb.NewMessage(method.Input())
	fields := method.Input().Fields()
	values := map[protoreflect.Name]string{"node": hosts[0]}
	if namesStack {
		maps.Copy(values, map[protoreflect.Name]string{
			"stack": "zebra", "id": "zebra/web", "volume": "zebra/data", "subject": "zebra/data",
		})
		if fields.ByName("stack") == nil {
			values["service"] = "zebra/web"
		}
	}
	for name, value := range values {
		if f := fields.ByName(name); f != nil && f.Kind() == protoreflect.StringKind {
			request.Set(f, protoreflect.ValueOfString(value))
		}
	}
	if f := fields.ByName("all"); f != nil {
		request.Set(f, protoreflect.ValueOfBool(true))
	}
	text, err := protojson.Marshal(request)
	require.NoError(m.t, err)
	return text
}

// call returns what a method has sent until it has to wait, with the contents of files decoded.
func (m *markedStack) call(operator, procedure string, method protoreflect.MethodDescriptor, namesStack bool) string {
	body, contentType := m.requestFor(method, namesStack), "application/json"
	if method.IsStreamingServer() {
		body = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
		contentType = "application/connect+json"
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	request := httptest.NewRequestWithContext(ctx, http.MethodPost, procedure, bytes.NewReader(body))
	request.Header.Set("Content-Type", contentType)
	received := make(chan []byte, 1)
	go func() {
		response, _ := connection{m.cluster, operator}.Do(request) // it returns no errors
		text, _ := io.ReadAll(response.Body)                       // a stream ends with ctx
		received <- text
	}()
	m.advance(time.Second)
	cancel()
	return withBytesDecoded(<-received)
}

// sendEvents returns what webhooks of the formats JSON and OTLP get about all events.
func (m *markedStack) sendEvents() string {
	var bodies recordingTransport
	client := &http.Client{Transport: &bodies}
	events, _, _ := m.history.Since(0)
	for _, format := range []string{api.FormatJSON, api.FormatOTLP} {
		request := &api.PutWebhookRequest{Name: format, Url: "http://hooks.test", Format: format}
		_, err := m.client(admin).PutWebhook(m.t.Context(), connect.NewRequest(request))
		require.NoError(m.t, err)
		sender := webhook.Loop{Store: viewOnly{view: m.State.View()}, Key: m.key, Client: client}
		for _, e := range events {
			require.NoError(m.t, sender.Send(m.t.Context(), m.State.View().Webhook(format), e))
		}
	}
	require.Contains(m.t, bodies.String(), "it printed")
	return bodies.String()
}

// viewOnly is a store that can only be read.
type viewOnly struct {
	loop.Store
	view state.View
}

func (s viewOnly) View() state.View { return s.view }

// recordingTransport keeps the bodies of all requests.
type recordingTransport struct{ strings.Builder }

func (r *recordingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	_, err := io.Copy(r, request.Body)
	return httptest.NewRecorder().Result(), err
}

func (m *markedStack) requireNoMarker(where, text string) {
	m.t.Helper()
	for _, marker := range m.markers {
		if i := strings.Index(text, marker); i >= 0 {
			m.t.Errorf("%s has a value: %s", where, text[max(i-150, 0):i+len(marker)])
		}
	}
}

// withBytesDecoded returns JSON, followed by the bytes that its strings stand for if they are Base64.
func withBytesDecoded(text []byte) string {
	for _, quoted := range regexp.MustCompile(`"[A-Za-z0-9+/=]{12,}"`).FindAll(text, -1) {
		decoded, _ := base64.StdEncoding.DecodeString(string(bytes.Trim(quoted, `"`))) // most are no Base64
		text = append(text, decoded...)
	}
	return string(text)
}
