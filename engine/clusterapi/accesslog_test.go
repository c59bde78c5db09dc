package clusterapi_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// restarting is two nodes. The agent of a restarts after its first line; b has no access logs.
type restarting struct {
	asked int // requests to a
}

func (r *restarting) AwaitConnected(context.Context, string) bool { return true }

func (r *restarting) Logs(
	ctx context.Context, byNode map[string][]string, ask *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	if _, is := byNode["b"]; is {
		return emit(&api.LogBatch{Error: "b is too old"})
	}
	r.asked++
	at := time.UnixMilli(int64(r.asked * 1000))
	text := fmt.Sprintf("%s tail %d since %d", ask.AccessOf, ask.Tail, ask.Since.AsTime().UnixMilli())
	if err := emit(&api.LogBatch{Access: true}); err != nil {
		return err
	}
	line := &api.LogLine{Text: []byte(text), Time: timestamppb.New(at)}
	if err := emit(&api.LogBatch{Lines: []*api.LogLine{line}}); err != nil {
		return err
	}
	if ask.Follow && r.asked > 1 {
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

// An access log is that of all nodes. Followers get the lines after a restart of an agent once.
func TestAccessLogs(t *testing.T) {
	d := newDesk(t)
	shop := program("web", 80)
	shop.Routes = []*api.RouteSpec{{Host: "a.test", Path: "/", Port: 80, Tls: api.TLSOff, AccessLog: 100}}
	d.must(stackOf("shop", shop, program("db")))
	_, h := apiconnect.NewClusterServiceHandler(d.Server)
	for _, row := range []struct {
		ask   *api.LogsRequest
		lines int
		want  string
	}{
		{&api.LogsRequest{Stack: "shop", Tail: 5}, 2, "! b is too old|shop tail 5 since 0"},
		{&api.LogsRequest{Stack: "shop", Service: "db"}, 3,
			"! b is too old|! no route of shop/db logs its requests: add access_log = True to route()|shop/db tail 0 "},
		{&api.LogsRequest{Stack: "shop", Service: "web", Tail: 5, Follow: true}, 3,
			"! b is too old|shop/web tail -1 since 1001|shop/web tail 5 since 0"},
		{&api.LogsRequest{Stack: "shop", Service: "web.1"}, 1, "! invalid_argument: access logs belong to a stack"},
		{&api.LogsRequest{Stack: "shop", Service: "wbe"}, 1, `! not_found: there is no service "shop/wbe"`},
	} {
		d.LogSource = &restarting{}
		server := httptest.NewServer(h)
		client := apiconnect.NewClusterServiceClient(http.DefaultClient, server.URL)
		row.ask.Access = true
		s, err := client.Logs(t.Context(), connect.NewRequest(row.ask))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for len(got) < row.lines && s.Receive() {
			for _, l := range s.Msg().Lines {
				got = append(got, string(l.Text))
			}
			if s.Msg().Error != "" {
				got = append(got, "! "+s.Msg().Error)
			}
		}
		if s.Err() != nil {
			got = append(got, "! "+s.Err().Error())
		}
		s.Close()
		server.Close() // returns once the request has ended here, too
		slices.Sort(got)
		if text := strings.Join(got, "|"); !strings.HasPrefix(text, row.want) {
			t.Errorf("%v: got %s, want %s", row.ask, text, row.want)
		}
	}
}
