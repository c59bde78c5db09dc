package web

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/problem"
)

// subjectAddress returns the address of the page that shows the subject of a finding, or "" if there is none.
func subjectAddress(s problem.Subject) string {
	switch s.Kind {
	case problem.KindNode, problem.KindStack, problem.KindService, problem.KindVolume:
		return pathOf(string(s.Kind), s.ID)
	case problem.KindCluster:
		return nodesSection.Address
	case problem.KindBackup:
		return backupsSection.Address
	case problem.KindImage:
		return imagesSection.Address
	case problem.KindRoute:
		return routesSection.Address
	default:
		return ""
	}
}

// remedyButton returns the button for the remedy of a finding, or the zero value if it has none. A remedy that
// needs a choice, or may lose data, leads to the page that has the facts for it.
func remedyButton(f problem.Finding) button {
	id := f.Subject.ID
	call := func(label, action, field string) button {
		return button{Label: label, Action: action, Fields: map[string]string{field: id}}
	}
	switch f.Remedy {
	case problem.RemedyRunBackup:
		return call("Back up now", "run-backup", "subject")
	case problem.RemedyVerifyBackup:
		return call("Verify now", "verify-backup", "subject")
	case problem.RemedyRetryRoute:
		return call("Retry", "retry-route", "host")
	case problem.RemedyActivateNode:
		return call("End the drain", "activate-node", "node")
	case problem.RemedyTestWebhook:
		return call("Send a test", "test-webhook", "name")
	case problem.RemedyRecoverVolume:
		return planButton("Review the recovery", "restore-volume", id)
	case problem.RemedyRollBackStack:
		b := call("Review and roll back", "rollback", "stack")
		b.Address = pathOf("stack", id)
		return b
	case problem.RemedyCancelOperation:
		return planButton("Review or cancel", "cancel-operation", id)
	case problem.RemedyRebalance:
		b := call("Rebalance", "rebalance", "service") // this field only tells the dialogs of a stack's services apart
		b.Fields["stack"] = f.Subject.Stack
		b.Dialog = &question{Title: "Rebalance stack " + f.Subject.Stack + "?", Confirm: "Rebalance", Text: []string{
			"Its tasks move from full nodes to empty ones, one per service at a time. Tasks with volumes stay.",
		}}
		return b
	default:
		return button{}
	}
}

// remedyActions are the remedies that no other view offers.
var remedyActions = map[string]action{
	"rebalance": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		r, err := clients.Call(ctx, c.Rebalance, &api.RebalanceRequest{Stack: f.Get("stack")})
		text := "There is nothing to move."
		if n := len(r.GetMoves()); n > 0 {
			text = "Moving " + cli.Counted(n, "task") + "."
		}
		for _, id := range slices.Sorted(maps.Keys(r.GetSkipped())) {
			text += fmt.Sprintf(" Skipped %s: %s.", id, r.Skipped[id])
		}
		return text, err
	},
	"test-webhook": func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		_, err := clients.Call(ctx, c.TestWebhook, &api.TestWebhookRequest{Name: f.Get("name")})
		return "Webhook " + f.Get("name") + " accepted the test.", err
	},
}
