package bootstrap

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"orch/cmd/internal/wait"
	"orch/engine/api"
)

// cluster returns a client of the cluster: by default over SSH, through the
// socket of an engine among the hosts. It waits until that has a leader.
func (r *run) cluster(ctx context.Context, patience time.Duration) (Cluster, error) {
	r.mu.Lock()
	client := r.client
	r.mu.Unlock()
	if client != nil {
		return client, nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	last := errors.New("none of the hosts is a running engine; --join CONTEXT uses another one")
	hasTried := false
	err := poll(ctx, func() (bool, error) {
		for _, s := range r.engines() {
			c := r.Connect(func(context.Context) (net.Conn, error) { return r.socket(s), nil })
			err := checkLeader(ctx, c)
			if err == nil {
				r.mu.Lock()
				r.client = c
				r.mu.Unlock()
				client = c
				return true, nil
			}
			if ctx.Err() == nil || !hasTried { // an earlier response says more than the timeout
				last = fmt.Errorf("engine %s: %w", s, err)
				hasTried = true
			}
		}
		return false, nil
	})
	if err != nil {
		return nil, fmt.Errorf("the cluster does not answer: %w", last)
	}
	return client, nil
}

// engines returns the hosts through which the cluster is reached: its engines, if possible those that keep that role.
func (r *run) engines() []*HostState {
	var staying, others []*HostState
	isNewCluster := r.id == "" // then the facts, which are from before its creation, show no engine
	for _, s := range r.all {
		if s.shell == nil {
			continue
		}
		isEngine := s.isEngine(r.id)
		if s.Role == api.RoleEngine && (isEngine || isNewCluster) {
			staying = append(staying, s)
		} else if isEngine {
			others = append(others, s)
		}
	}
	if len(staying) == 0 {
		return others
	}
	return staying
}

const pollInterval = 300 * time.Millisecond

// poll calls try until it returns true or an error, or ctx ends.
func poll(ctx context.Context, try func() (bool, error)) error {
	var failure error
	err := wait.For(ctx, 0, pollInterval, func(context.Context) (isDone bool) {
		isDone, failure = try()
		return isDone || failure != nil
	})
	return cmp.Or(failure, err)
}

// pollUntilNil repeats check until it succeeds. If ctx ends first, it returns the last error of check.
func pollUntilNil(ctx context.Context, check func() error) error {
	var last error
	ended := poll(ctx, func() (bool, error) {
		err := check()
		isCutOff := err != nil && ctx.Err() != nil
		if !isCutOff || last == nil { // an earlier response says more than the timeout
			last = err
		}
		return err == nil, nil
	})
	return cmp.Or(last, ended)
}

// socket connects to the socket of a host's daemon. The connection ends with
// the SSH connection to the host.
func (r *run) socket(s *HostState) net.Conn {
	here, there := net.Pipe()
	go func() {
		// A daemon that was started by hand may have its binary elsewhere, until the upload.
		const script = `bin=$1; [ -x "$bin" ] || bin=/proc/$(cat "$2/lock")/exe; exec "$bin" host stdio --dir "$2"`
		// If the script fails, the client notices that its connection is closed.
		_, _, _ = s.shell.RunScript(context.Background(), script, there, there, r.binary(), r.DataDir)
		there.Close()
	}()
	return here
}

// operator has the cluster sign an operator's certificate request, as root on an
// engine.
func (r *run) operator(
	ctx context.Context, good []*HostState, name string, csr []byte,
) (*api.OperatorCredentials, error) {
	last := errors.New("no engine is among the hosts")
	for _, s := range good {
		if s.Role != api.RoleEngine || r.failed[s.Host] != nil {
			continue
		}
		request := strings.NewReader(base64.StdEncoding.EncodeToString(csr))
		out, err := r.orch(ctx, s, request, "operator", "--name", name, "--role", api.RoleAdmin)
		if err != nil {
			last = fmt.Errorf("on %s: %w", s, err)
			continue
		}
		creds := &api.OperatorCredentials{}
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(out), creds); err != nil {
			return nil, err
		}
		return creds, nil
	}
	return nil, last
}
