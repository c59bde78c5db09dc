// Package simulated runs a real engine, on disk and with its TLS port, and agents that use the real protocol but only
// pretend to run their tasks.
package simulated

import (
	"context"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"

	"connectrpc.com/connect"

	"orch/engine"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/clusterapi"
	"orch/engine/control/rollout"
	"orch/engine/membership"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
)

// Engine is an engine without an agent.
type Engine struct {
	*engine.Engine
	folder *datadir.Folder
	local  *httptest.Server
}

// NewEngine opens the engine in dir, or creates a cluster there. It listens at an address; "": any.
// With BENCH_LOG=1, it prints its warnings.
func NewEngine(
	ctx context.Context, dir, address string, evaluator clusterapi.Evaluator, strategy rollout.Strategy,
) (e *Engine, err error) {
	f, err := datadir.Open(dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			f.Close()
		}
	}()
	if err := membership.Create(f, "bench", "bench", ""); err != nil {
		return nil, err
	}
	w, err := ca.NewWallet(f.Credentials())
	if err != nil {
		return nil, err
	}
	log := io.Discard
	if os.Getenv("BENCH_LOG") != "" {
		log = os.Stderr
	}
	opened, err := engine.Open(ctx, engine.Config{
		Folder: f, Wallet: w, Listen: address, Evaluator: evaluator, Strategy: strategy,
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		return nil, err
	}
	return &Engine{opened, f, httptest.NewServer(opened.Local("bench"))}, nil
}

// Join makes dir that of a further engine of a cluster, which will listen at an address.
func Join(ctx context.Context, client apiconnect.ClusterServiceClient, dir, address string) error {
	f, err := datadir.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	csr, err := ca.Request(f.Credentials().Key)
	if err != nil {
		return err
	}
	r, err := client.Admit(ctx, connect.NewRequest(&api.AdmitRequest{
		Csr: csr, NodeId: f.ID, Name: filepath.Base(dir), Role: api.RoleEngine, EngineAddress: address,
	}))
	if err != nil {
		return err
	}
	return f.SetMembership(r.Msg)
}

// Close ends the engine, after Run.
func (e *Engine) Close() {
	e.local.Close()
	_ = e.Engine.Close() // the measurement is over
	e.folder.Close()
}

// URL is where others reach the engine with the permissions of its own host.
func (e *Engine) URL() string { return e.local.URL }

// Client returns a client with the permissions of the engine's own host.
func (e *Engine) Client() apiconnect.ClusterServiceClient {
	return apiconnect.NewClusterServiceClient(e.local.Client(), e.local.URL)
}
