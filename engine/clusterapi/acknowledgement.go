package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/examiner"
	"orch/engine/monitor/problem"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/internal/prose"
)

// maxAcknowledgementReason is in bytes. The number of acknowledgements needs no limit, as each has a present problem.
const maxAcknowledgementReason = 500

// AcknowledgeProblem acknowledges a problem as it is now. It replaces an earlier acknowledgement.
func (s *Server) AcknowledgeProblem(
	ctx context.Context, r *connect.Request[api.AcknowledgeProblemRequest],
) (*connect.Response[api.AcknowledgeProblemResponse], error) {
	if err := checkAcknowledgement(r.Msg); err != nil {
		return nil, err
	}
	if s.Store.View().Cluster().GetVersion() < state.KeepsAcknowledgements {
		return nil, blocked("problems can only be acknowledged once all engines are upgraded: run `orch upgrade`")
	}
	// The leader's last examination may be older than what the caller has just seen.
	code := problem.Code(r.Msg.Code)
	found, err := examiner.ExamineFor(ctx, s, code, r.Msg.Subject)
	if err != nil {
		return nil, err
	}
	name := problemName(r.Msg.Code, r.Msg.Subject)
	rows, remaining := problem.Acknowledge(found, code, r.Msg.Subject)
	if len(rows) == 0 {
		return nil, noProblemError(name, found)
	}
	now := time.Now()
	for _, a := range rows {
		a.By = ca.From(ctx).ID
		a.Comment = r.Msg.Comment
		a.CreatedAt = timestamppb.New(now)
		if r.Msg.Duration != nil {
			a.ExpiresAt = timestamppb.New(now.Add(r.Msg.Duration.AsDuration()))
		}
	}
	response := &api.AcknowledgeProblemResponse{Acknowledgements: rows}
	for _, f := range remaining {
		response.Remaining = append(response.Remaining, &api.Problem{
			Code: string(f.Code), SubjectKind: string(f.Subject.Kind), Subject: f.Subject.ID, Stack: f.Subject.Stack,
		})
	}
	detail := problem.Until(rows[0]) + ": " + r.Msg.Comment
	audit.Describe(ctx, &api.AuditEntry{About: "problem " + name, Detail: detail})
	return respond(response, s.changeAcknowledgements(ctx, &api.ChangeAcknowledgements{Put: rows}))
}

func checkAcknowledgement(r *api.AcknowledgeProblemRequest) error {
	switch {
	case strings.TrimSpace(r.Comment) == "":
		return invalid("an acknowledgement needs a reason, which tells others why the problem can wait")
	case len(r.Comment) > maxAcknowledgementReason:
		return invalid("the reason has %d bytes, and is limited to %d", len(r.Comment), maxAcknowledgementReason)
	case strings.ContainsFunc(r.Comment, unicode.IsControl):
		return invalid("the reason must be one line of text")
	case r.Duration != nil && r.Duration.AsDuration() <= 0:
		return invalid("the duration must be positive; leave it out to acknowledge the problem until it changes")
	}
	return nil
}

// problemName names a problem by the arguments of `orch problem acknowledge`.
func problemName(code, subject string) string { return strings.TrimSpace(code + " " + subject) }

func noProblemError(name string, found []problem.Finding) error {
	var names []string
	for _, f := range problem.Unfold(found) {
		names = append(names, problemName(string(f.Code), f.Subject.ID))
	}
	text := fmt.Sprintf("there is no problem %q now; `orch doctor -o json` lists the codes and subjects", name)
	if len(names) > 0 {
		text += ", such as " + prose.First(3, slices.Compact(names))
	}
	return connect.NewError(connect.CodeNotFound, errors.New(text))
}

// WithdrawAcknowledgement lets a problem count again, and the consequences that were acknowledged with it.
func (s *Server) WithdrawAcknowledgement(
	ctx context.Context, r *connect.Request[api.WithdrawAcknowledgementRequest],
) (*connect.Response[api.WithdrawAcknowledgementResponse], error) {
	name := problemName(r.Msg.Code, r.Msg.Subject)
	rows := problem.Withdraw(s.unexpiredAcknowledgements(), problem.Code(r.Msg.Code), r.Msg.Subject)
	if len(rows) == 0 {
		return nil, connect.NewError(connect.CodeNotFound,
			fmt.Errorf("problem %q isn't acknowledged; `orch doctor` lists those that are", name))
	}
	audit.Describe(ctx, &api.AuditEntry{About: "problem " + name})
	err := s.changeAcknowledgements(ctx, &api.ChangeAcknowledgements{Delete: rows})
	return respond(&api.WithdrawAcknowledgementResponse{Acknowledgements: rows}, err)
}

// ListAcknowledgements returns the acknowledgements that haven't expired, so that no client's clock decides that.
func (s *Server) ListAcknowledgements(
	context.Context, *connect.Request[api.ListAcknowledgementsRequest],
) (*connect.Response[api.ListAcknowledgementsResponse], error) {
	return connect.NewResponse(&api.ListAcknowledgementsResponse{Acknowledgements: s.unexpiredAcknowledgements()}), nil
}

func (s *Server) unexpiredAcknowledgements() (all []*api.Acknowledgement) {
	for _, a := range s.Store.View().Acknowledgements() {
		if !problem.HasExpired(a, time.Now()) {
			all = append(all, a)
		}
	}
	return all
}

func (s *Server) changeAcknowledgements(ctx context.Context, c *api.ChangeAcknowledgements) error {
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_ChangeAcknowledgements{ChangeAcknowledgements: c}})
	return err
}
