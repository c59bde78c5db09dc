package problem

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
)

// maxOthers is how many other problems one message lists.
const maxOthers = 5

// bundle sorts the rows that are raised or ended together, and links them so that each webhook gets one message.
//
// Each row becomes an event. One row leads a message and lists the others, whose events are hidden. A webhook is either
// for the whole cluster or for one stack, so there are messages on both levels. Suppose that node a has a full disk,
// and shop/db and shop/web fail at the same time for other reasons:
//
//	row       lists    cluster's webhook  shop's webhook
//	node a    db, web  sent               not its stack
//	shop/db   web      hidden             sent
//	shop/web           hidden             hidden
//
// To hide a row, FollowsType and FollowsStack name another event. The webhooks that get such events skip the row.
func bundle(rows []*api.Problem, eventType string) []*api.Problem {
	slices.SortStableFunc(rows, compareCausesFirst)
	var news []*api.Problem
	for _, row := range rows {
		if row.FollowsType == "" { // otherwise another event, such as node.down, has already told it
			news = append(news, row)
		}
	}
	bundleForCluster(news, eventType)
	bundleForStacks(news, eventType)
	return rows
}

var causesFirst = []Kind{
	KindNode, KindCluster, KindService, KindVolume, KindStack, KindImage, KindBackup, KindRoute, KindWebhook,
}

// compareCausesFirst orders rows by the kind of their subject, and then the most severe first.
func compareCausesFirst(a, b *api.Problem) int {
	return cmp.Or(
		cmp.Compare(slices.Index(causesFirst, Kind(a.SubjectKind)), slices.Index(causesFirst, Kind(b.SubjectKind))),
		cmp.Compare(severityOf(b), severityOf(a)),
	)
}

// bundleForCluster lets the first row without a stack lead a message with the rows after it. The rows before it, or all
// rows if there is no such lead, reach the cluster's webhooks in the messages of their stacks.
func bundleForCluster(rows []*api.Problem, eventType string) {
	// The row follows an event without a stack, which only the cluster's webhooks get.
	hide := func(row *api.Problem) { row.FollowsType = eventType }
	var lead *api.Problem
	var others []*api.Problem
	for _, row := range rows {
		switch {
		case row.Caused: // the problem of a node or of another stack explains it, and the message about that is enough
			hide(row)
		case lead != nil:
			hide(row)
			others = append(others, row)
		case row.Stack == "":
			lead = row
		}
	}
	if lead != nil {
		listOthers(lead, others, eventType)
	}
}

// bundleForStacks lets the first row of each stack lead a message with the stack's other rows.
func bundleForStacks(rows []*api.Problem, eventType string) {
	// The row follows an event of its own stack, which both kinds of webhooks get.
	hide := func(row *api.Problem) { row.FollowsType, row.FollowsStack = eventType, row.Stack }
	leadByStack := map[string]*api.Problem{}
	othersByLead := map[*api.Problem][]*api.Problem{}
	for _, row := range rows {
		if row.Stack == "" {
			continue
		}
		lead := leadByStack[row.Stack]
		switch {
		case lead == nil:
			leadByStack[row.Stack] = row
		case lead.Caused && !row.Caused:
			// The cluster's webhooks skip a lead that a node's problem has caused, and could miss an independent
			// problem in its list. So that starts a second message.
			leadByStack[row.Stack] = row
		default:
			hide(row)
			othersByLead[lead] = append(othersByLead[lead], row)
		}
	}
	for lead, others := range othersByLead {
		listOthers(lead, others, eventType)
	}
}

// listOthers adds the first few of the other rows to a lead's message, and the number of the rest.
func listOthers(lead *api.Problem, others []*api.Problem, eventType string) {
	for _, row := range others[:min(len(others), maxOthers)] {
		lead.Others = append(lead.Others, strings.TrimSpace(row.SubjectKind+" "+row.Subject)+": "+row.Text)
	}
	if len(others) <= maxOthers {
		return
	}
	command := "orch doctor"
	if eventType == api.ProblemEnded {
		command = "orch events" // the doctor no longer finds them
	}
	lead.Others = append(lead.Others, fmt.Sprintf("%d more, which `%s` lists", len(others)-maxOthers, command))
}
