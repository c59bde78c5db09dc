package web

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/internal/span"
)

// acknowledgeButton returns the button that acknowledges the findings of a notice, if they have one subject.
func (s *clusterState) acknowledgeButton(findings []problem.Finding) []offered {
	first := findings[0]
	var codes []string
	for _, f := range findings {
		if f.Subject != first.Subject {
			return nil
		}
		if f.Severity != problem.Note && problem.MayAcknowledge(s.info, f) {
			codes = append(codes, string(f.Code))
		}
	}
	if len(codes) == 0 {
		return nil
	}
	return s.offer(button{
		Label: "Acknowledge", Action: "acknowledge", Fields: problemFields(first.Subject, slices.Compact(codes)...),
		Dialog: &question{
			Title: "Acknowledge the problem of " + first.About + "?", Confirm: "Acknowledge",
			Text: []string{"It stays listed, but no longer fails `orch doctor` or repeats in webhooks. " +
				"It counts again if it changes or gets worse."},
			Inputs: []input{
				{Name: "reason", Label: "Reason", Type: "text"},
				{Name: "for", Label: "Time limit, such as 4h or 7d (optional)", Type: "text", IsOptional: true},
			},
		},
	})
}

// acknowledgedNotices returns the notices of findings that are acknowledged. A title identifies a notice on its page,
// so findings with the same one, such as two taken ports of a node, share a notice.
func (s *clusterState) acknowledgedNotices(findings []problem.Finding) (all []notice) {
	for _, f := range findings {
		n := s.acknowledgedNotice(f)
		if i := slices.IndexFunc(all, func(other notice) bool { return other.Title == n.Title }); i >= 0 {
			all[i].Text = slices.Insert(all[i].Text, 0, capitalized(f.Problem))
		} else {
			all = append(all, n)
		}
	}
	return all
}

func (s *clusterState) acknowledgedNotice(f problem.Finding) notice {
	n := notice{
		Tone:  idle,
		Title: link{fmt.Sprintf("%s (acknowledged: %s)", capitalized(f.Title()), f.Code), subjectAddress(f.Subject)},
		Text:  []string{capitalized(f.Problem), problem.DescribeAcknowledgement(f.Acknowledgement)},
	}
	if problem.MayAcknowledge(s.info, f) {
		n.Buttons = s.offer(button{
			Label: "Withdraw", Title: "Let this problem count again", Action: "withdraw",
			Fields: problemFields(f.Subject, string(f.Code)),
		})
	}
	n.Consequences = s.acknowledgedNotices(f.Consequences)
	return n
}

func problemFields(s problem.Subject, codes ...string) map[string]string {
	return map[string]string{"stack": s.Stack, "id": s.ID, "code": strings.Join(codes, " ")}
}

var acknowledgementActions = map[string]action{
	"acknowledge": acknowledge,
	"withdraw": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		request := &api.WithdrawAcknowledgementRequest{Code: f.Get("code"), Subject: f.Get("id")}
		_, err := clients.Call(ctx, c.WithdrawAcknowledgement, request)
		return "The problem counts again.", err
	},
}

func acknowledge(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	var duration *durationpb.Duration
	if text := strings.TrimSpace(f.Get("for")); text != "" {
		d, err := span.Parse(text)
		if err != nil {
			return "", fmt.Errorf("invalid time limit %q: write a duration, such as 4h or 7d", text)
		}
		duration = durationpb.New(d)
	}
	message := "The problem is acknowledged."
	for code := range strings.SplitSeq(f.Get("code"), " ") {
		r, err := clients.Call(ctx, c.AcknowledgeProblem, &api.AcknowledgeProblemRequest{
			Code: code, Subject: f.Get("id"), Comment: f.Get("reason"), Duration: duration,
		})
		if err != nil {
			return "", err
		}
		if len(r.Remaining) > 0 {
			message = "The problem is acknowledged, but some of its consequences have to be acknowledged separately."
		}
	}
	return message, nil
}
