package engines_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"orch/agent/session/engines"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// engine fails ListKeptImages with err, unless that is nil.
type engine struct {
	apiconnect.UnimplementedImageServiceHandler
	err error
}

func (e engine) ListKeptImages(
	context.Context, *connect.Request[api.ListKeptImagesRequest],
) (*connect.Response[api.ListKeptImagesResponse], error) {
	return connect.NewResponse(&api.ListKeptImagesResponse{}), e.err
}

func TestCall(t *testing.T) {
	set := &engines.Set{}
	serve := func(err error) string {
		_, handler := apiconnect.NewImageServiceHandler(engine{err: err})
		server := httptest.NewUnstartedServer(handler)
		server.EnableHTTP2 = true
		server.StartTLS()
		t.Cleanup(server.Close)
		set.HTTP = server.Client() // all test servers have the same certificate
		return server.Listener.Addr().String()
	}
	referral := func(leader string) error {
		err := connect.NewError(connect.CodeUnavailable, errors.New("this engine does not lead"))
		err.Meta().Set(api.LeaderHeader, leader)
		return err
	}
	call := func(known ...string) error {
		set.Addresses = func() []string { return known }
		return set.Call(t.Context(), func(ctx context.Context, c engines.Client) error {
			_, err := c.ListKeptImages(ctx, connect.NewRequest(&api.ListKeptImagesRequest{}))
			return err
		})
	}
	good, bad := serve(nil), serve(connect.NewError(connect.CodeNotFound, errors.New("nothing")))
	for range 8 { // the order is random
		if err := call(bad, good); err != nil {
			t.Errorf("with one good engine: %v", err)
		}
	}
	if err := call(serve(referral(good))); err != nil {
		t.Errorf("with a leader that only another engine knows: %v", err)
	}
	var failed engines.Failures
	err := call(serve(referral(bad)), bad)
	if !errors.As(err, &failed) || len(failed) != 2 || !strings.Contains(err.Error(), "engine "+bad+": nothing") {
		t.Errorf("with no good engine: %v", err)
	}
	if failed.All(connect.CodeNotFound) || !failed.All(connect.CodeNotFound, connect.CodeUnavailable) {
		t.Errorf("wrong codes in %v", failed)
	}
	if err := call(); !errors.As(err, &failed) || failed.All(connect.CodeNotFound) {
		t.Errorf("with no engine: %v", err)
	}
}
