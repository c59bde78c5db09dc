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
// Each row becomes an event. One row leads a message: it lists the others, whose events follow its own. There are two
// levels, because a webhook is either for all stacks or for one. The first row without a stack leads the cluster's
// message, and the first row of each stack leads the message for the webhooks that don't get the cluster's.
//
// A webhook skips an event if it gets the event that this follows, given by FollowsType and FollowsStack. Suppose that
// node a has a full disk, and shop/db and shop/web fail at the same time. The node's row lists both services. The row
// of db follows an event without a stack, and lists web. The row of web follows an event of stack shop. So a webhook
// for all stacks only gets the node's event, and a webhook for shop only gets the event of db.
func bundle(rows []*api.Problem, eventType string) []*api.Problem {
	slices.SortStableFunc(rows, compareCausesFirst)
	b := bundler{eventType: eventType, stackLeads: map[string]*api.Problem{}, others: map[*api.Problem]int{}}
	for _, row := range rows {
		if row.FollowsType != "" {
			continue // another event, such as node.down, has already told it
		}
		b.addToClusterMessage(row)
		if row.Stack != "" {
			b.addToStackMessage(row)
		}
	}
	b.countUnlisted()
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

// bundler has the messages of one call of bundle.
type bundler struct {
	eventType   string
	clusterLead *api.Problem // nil: there is none yet
	stackLeads  map[string]*api.Problem
	others      map[*api.Problem]int // how many other rows each lead speaks for
}

// addToClusterMessage decides what a webhook for all stacks hears of a row.
func (b *bundler) addToClusterMessage(row *api.Problem) {
	switch {
	case row.Caused: // a node's problem explains it, and the message about that is enough
		b.hideFromClusterWebhooks(row)
	case b.clusterLead != nil:
		b.hideFromClusterWebhooks(row)
		b.list(b.clusterLead, row)
	case row.Stack == "":
		b.clusterLead = row
	default: // the cluster has no message, so such webhooks get the message of the row's stack
	}
}

// addToStackMessage decides what a webhook for a row's stack hears of it.
func (b *bundler) addToStackMessage(row *api.Problem) {
	lead := b.stackLeads[row.Stack]
	// Webhooks for all stacks skip a row that a node's problem has caused. They would miss any independent problem that
	// such a row lists, so an independent row becomes the new lead.
	if lead == nil || (lead.Caused && !row.Caused) {
		b.stackLeads[row.Stack] = row
		return
	}
	b.list(lead, row)
	b.hideFromAllWebhooks(row) // this includes the effect of hideFromClusterWebhooks, and may replace it
}

// hideFromClusterWebhooks makes a row follow an event without a stack, which only webhooks for all stacks get.
func (b *bundler) hideFromClusterWebhooks(row *api.Problem) { row.FollowsType = b.eventType }

// hideFromAllWebhooks makes a row follow an event of its own stack, which both kinds of webhooks get.
func (b *bundler) hideFromAllWebhooks(row *api.Problem) {
	row.FollowsType, row.FollowsStack = b.eventType, row.Stack
}

// list adds a row to the message of a lead.
func (b *bundler) list(lead, row *api.Problem) {
	b.others[lead]++
	if b.others[lead] <= maxOthers {
		lead.Others = append(lead.Others, strings.TrimSpace(row.SubjectKind+" "+row.Subject)+": "+row.Text)
	}
}

// countUnlisted ends each message that had no room for all of its rows with the number of the rest.
func (b *bundler) countUnlisted() {
	command := "orch doctor"
	if b.eventType == api.ProblemEnded {
		command = "orch events" // the doctor no longer finds them
	}
	for lead, n := range b.others {
		if n > maxOthers {
			lead.Others = append(lead.Others, fmt.Sprintf("%d more, which `%s` lists", n-maxOthers, command))
		}
	}
}
