package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/verdict"
)

// NotReadyError means that orch failed, or time ran out, before the dashboard had points.
type NotReadyError struct {
	Err      error
	Services []*api.ServiceStatus // their last status; empty if orch deployed nothing
}

func (e *NotReadyError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *NotReadyError) Unwrap() error { return e.Err }

// Play calls play, which is Show or Check of run, with a new cluster. While it fails because of an official image, Play
// says why and tries again with the image that the demo builds instead. It deletes each cluster afterwards.
func Play(ctx context.Context, p *Preparer, run *Run, play func(context.Context) error) error {
	if err := run.discard(ctx, p.Docker); err != nil {
		return err
	}
	for {
		err := play(ctx)
		if discardErr := run.discard(context.WithoutCancel(ctx), p.Docker); discardErr != nil {
			return errors.Join(err, discardErr)
		}
		var failure *NotReadyError
		if !errors.As(err, &failure) || ctx.Err() != nil {
			return err
		}
		replace, why := suspects(p.images(), run.Params, failure)
		if len(replace) == 0 {
			return err
		}
		p.Say("%v", err)
		for _, im := range replace {
			p.Say("%s; replacing %s with an image that the demo builds", why, im.official)
			if run.Params[im.param()], err = p.builtImage(ctx, im); err != nil {
				return err
			}
		}
	}
}

// suspects returns the official images in params that may have caused a failure, and a description of the failure.
// images are in the order in which their services start, with the dashboard last.
func suspects(images []image, params Params, failure *NotReadyError) (_ []image, why string) {
	if len(failure.Services) == 0 {
		return nil, ""
	}
	official := func(of ...image) []image {
		return slices.DeleteFunc(slices.Clone(of), func(im image) bool { return params[im.param()] != im.official })
	}
	// Services that follow the first unready one only wait for it.
	for _, im := range images {
		for _, s := range failure.Services {
			v := verdict.OfService(nil, s)
			if s.Name == im.service && (v.HasFailed() || !v.IsHealthy()) {
				state := verdict.ServiceState(nil, s)
				return official(im), fmt.Sprintf("%s did not become ready (%s: %s)", s.Name, state, v.Why())
			}
		}
	}
	last := len(images) - 1
	if dashboard := official(images[last]); len(dashboard) > 0 && !errors.Is(failure, errNoPoints) {
		return dashboard, "the dashboard does not answer queries"
	}
	return official(images[:last]...), "all services are ready, but no points arrive"
}

// watchServices follows the stack of the cluster with the data folder home until it fails, it is stopped or ctx ends,
// and returns the last status of its services.
func watchServices(ctx context.Context, home string) (last []*api.ServiceStatus) {
	cluster, _ := clients.SocketClients(home)
	var stack string
	for stack == "" {
		if !pause(ctx) {
			return nil
		}
		// This fails until orch listens.
		if list, err := clients.Call(ctx, cluster.ListStacks, &api.ListStacksRequest{}); err == nil {
			for _, s := range list.Stacks {
				stack, last = s.Stack, s.Services
			}
		}
	}
	stream, err := cluster.WatchStack(ctx, connect.NewRequest(&api.WatchStackRequest{Stack: stack}))
	if err != nil {
		return last
	}
	defer stream.Close()
	for stream.Receive() && !stream.Msg().Stopped {
		last = stream.Msg().Services
		if verdict.OfStack(stream.Msg()).HasFailed() {
			break
		}
	}
	return last
}
