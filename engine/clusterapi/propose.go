package clusterapi

import (
	"context"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// propose commits a command. It returns refusals with the code that clients act on. It first checks that the caller may
// change the command's stack and data, so handlers needn't.
func (s *Server) propose(ctx context.Context, c *api.Command) (state.Result, error) {
	checkClaims := s.claimsCheckFor(c)
	if checkClaims != nil {
		// Two releases that are drafted at the same time must not both find port 80 free.
		s.claimsMu.Lock()
		defer s.claimsMu.Unlock()
		if err := ctx.Err(); err != nil {
			return state.Result{}, refusedOrUnavailable(err)
		}
		ctx = context.WithoutCancel(ctx) // the next check must see the outcome, even if this caller hangs up
	}
	v := s.Store.View()
	if err := access.MayPropose(v, ca.From(ctx), c); err != nil {
		return state.Result{}, err
	}
	if err := mayChangeVolumes(ctx, v, c); err != nil {
		return state.Result{}, err
	}
	if checkClaims != nil {
		if err := checkClaims(ctx, v); err != nil {
			return state.Result{}, err
		}
	}
	c.Time = timestamppb.Now()
	r, err := s.Store.Propose(ctx, c)
	if err != nil {
		return r, refusedOrUnavailable(err)
	}
	return r, nil
}

// maxRaces is how often a request is decided again because its rows have changed meanwhile.
const maxRaces = 5

// decideAndPropose proposes the command that decide returns for a stack, unless that is nil. Nodes and the leader's
// loops change the same rows, so it decides again after losing a race.
func (s *Server) decideAndPropose(
	ctx context.Context, stack string, decide func(state.View) (*api.Command, error),
) error {
	if err := s.mayChange(ctx, stack); err != nil {
		return err
	}
	for races := 0; ; races++ {
		command, err := decide(s.Store.View())
		if err != nil || command == nil {
			return err
		}
		_, err = s.propose(ctx, command)
		if !hasLostRace(err) || races == maxRaces {
			return err
		}
	}
}

// hasLostRace reports whether a command was refused because a row has changed since it was read.
func hasLostRace(err error) bool { return connect.CodeOf(err) == connect.CodeAborted }

// allEnginesKnow reports whether all engines are new enough to apply a command.
func allEnginesKnow(v state.View, c *api.Command) bool {
	return v.Cluster().GetVersion() >= state.RequiredSet(c)
}

// wholeCluster takes the place of a stack's name for what belongs to no stack.
const wholeCluster = ""

// mayChange returns an error if the caller may only change other stacks. propose checks the same, but a handler has to
// call this earlier if its errors could reveal something about the value of a secret.
func (s *Server) mayChange(ctx context.Context, stack string) error {
	return access.MayChange(s.Store.View(), ca.From(ctx), stack)
}
