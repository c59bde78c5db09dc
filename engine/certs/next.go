package certs

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// Next plans one step at a time for each host name. Package issuer takes the step and commits its outcome, and the next
// call finds the following step from the rows. A first certificate from Let's Encrypt takes Create and Register for the
// account, and then Order, Accept and Complete. An issuer is a CA: its id is the URL of its ACME directory, or
// api.TLSInternal for the cluster's own.

// InternalLife is the lifetime of the certificates of the cluster's own CA.
const InternalLife = 90 * 24 * time.Hour

const (
	// certificatesSince is the command set that has certificates.
	certificatesSince = 5
	// maxInProgress is how many names may be in progress at once.
	maxInProgress = 8
	// challengeSpreadTimeout is how long nodes may take until they answer a challenge. Then the CA is asked to validate
	// even if one can't apply the endpoint table, as it may reach another one.
	challengeSpreadTimeout = 30 * time.Second
	// orderLife is how long a CA may take for an order, before there is another one.
	orderLife = 30 * time.Minute
	// unusedLife is how long a certificate is kept that no route uses. A stack that is removed and declared again would
	// otherwise exhaust the number of certificates that a CA issues for a name, such as 5 a week.
	unusedLife = 48 * time.Hour
	// nodePollInterval is the pause between two looks at what is in effect on the nodes.
	nodePollInterval = 250 * time.Millisecond
)

// Kind is what a step does.
type Kind int

const (
	Create   Kind = iota // creates the key of an issuer
	Register             // registers the cluster's account at a CA, or changes its contact
	Sign                 // issues a certificate by the cluster's own CA
	Order                // orders a certificate
	Publish              // creates the TXT record that an order needs
	Await                // looks whether all servers of the zone have that record
	Accept               // asks the CA to validate the challenge of an order
	Complete             // polls an order, and has the CA issue the certificate once the name is validated
	Withdraw             // removes the TXT records that no order needs any more
	Rotate               // replaces the keys of session tickets
)

// Step is something to be done outside the state. A plan has at most one for a name, and one for an issuer alone.
type Step struct {
	Kind   Kind
	Name   string // host name; empty: the step is for the issuer alone
	Issuer string // id; empty: the step needs none
}

// Plan is what is to be done now.
type Plan struct {
	Changes []*api.Certify // to commit
	Steps   []Step
	Wake    time.Time // when there may be more to do, unless the state changes earlier; zero: never
}

// Next returns what is to be done. applied is the epoch of the endpoint table that all nodes which are up have applied.
func Next(v state.View, applied uint64, now time.Time) Plan {
	if hasEngineBefore(v, certificatesSince) {
		return Plan{}
	}
	p := &planner{view: v, settings: state.WithRouteDefaults(v.RouteSettings()), appliedByNodes: applied, now: now}
	wanted := Names(v)
	for _, c := range v.Certificates() {
		if wanted[c.Name] == "" {
			p.planUnused(c)
		}
	}
	// Only maxInProgress names get a step, so those without a certificate come first, and then the next to expire.
	names := slices.SortedFunc(maps.Keys(wanted), func(a, b string) int {
		x, y := v.Certificate(a).GetExpiresAt().AsTime(), v.Certificate(b).GetExpiresAt().AsTime()
		return cmp.Or(x.Compare(y), strings.Compare(a, b))
	})
	for _, name := range names {
		p.planName(name, issuers(p.settings, wanted[name]))
	}
	p.planContacts()
	p.planTickets()
	return p.Plan
}

// hasEngineBefore reports whether some engine is too old for a command set.
func hasEngineBefore(v state.View, set uint32) bool {
	known := v.Cluster().GetVersion() // 0 until the cluster is created
	return known > 0 && known < set
}

// planner is the working set of one call of Next. If only the time makes a method named ...ElseWake return false, it
// has the plan wake when that changes.
type planner struct {
	Plan
	view            state.View
	settings        *api.RouteSettings
	appliedByNodes  uint64 // an epoch of the endpoint table
	now             time.Time
	namesInProgress int
}

func (p *planner) wake(at time.Time) {
	p.Wake = span.Earlier(p.Wake, at)
}

// hasPassedElseWake reports whether a time has come, and otherwise makes the plan wake then. An unset time has passed.
func (p *planner) hasPassedElseWake(t *timestamppb.Timestamp) bool {
	if t == nil || !t.AsTime().After(p.now) {
		return true
	}
	p.wake(t.AsTime())
	return false
}

// addStep adds a step to the plan, unless another name has added it already, as happens with Create and Register. A
// rehearsal is a cluster that was restored only as a test. It takes no steps that reach outside.
func (p *planner) addStep(s Step) {
	isInternal := s.Kind == Create || s.Kind == Sign || s.Kind == Rotate // all others reach a CA or a DNS server
	if !slices.Contains(p.Steps, s) && (isInternal || !p.view.IsRehearsal()) {
		p.Steps = append(p.Steps, s)
	}
}

// planUnused takes the row of a name that no route has any more through three stages: it is marked as unused, its TXT
// records are withdrawn, and it is deleted. The row has to outlive the records, because nothing else remembers them.
func (p *planner) planUnused(c *api.Certificate) {
	if p.mayWithdrawElseWake(c) {
		p.addStep(Step{Kind: Withdraw, Name: c.Name})
		return
	}
	remove := &api.Certify{Certificate: c, Remove: true}
	// Only a certificate from a public CA is worth keeping, as those limit how often they issue one.
	isWorthKeeping := isIssued(c) && c.Issuer != api.TLSInternal
	switch {
	case !isWorthKeeping && len(c.Records) == 0:
		p.Changes = append(p.Changes, remove)
	case c.UnusedSince == nil:
		c = proto.CloneOf(c)
		c.UnusedSince = timestamppb.New(p.now)
		c.Order = nil // this also makes its TXT record unneeded, so that the next plan withdraws it
		p.Changes = append(p.Changes, &api.Certify{Certificate: c})
	case len(c.Records) > 0:
		return // the row stays until the next attempt to remove its TXT records
	case p.hasPassedElseWake(timestamppb.New(c.UnusedSince.AsTime().Add(unusedLife))):
		p.Changes = append(p.Changes, remove)
	}
}

// planContacts plans to change the contact of the accounts that have another one than the settings.
func (p *planner) planContacts() {
	for _, d := range p.settings.Directories {
		i := p.view.Issuer(d.Url)
		if i.GetAccount() != "" && i.Email != p.settings.Email && p.mayRetryElseWake(i.Failure) {
			p.addStep(Step{Kind: Register, Issuer: d.Url})
		}
	}
}

// delayingFailures returns the failures that delay a name's next attempt with an issuer: the failed registration of
// the account, and the name's own. c may be nil.
func delayingFailures(v state.View, c *api.Certificate, issuer string) (all []*api.CertificateFailure) {
	// With an account, only a change of its contact has failed, which delays no order.
	if i := v.Issuer(issuer); i.GetAccount() == "" && i.GetFailure() != nil {
		all = append(all, i.Failure)
	}
	if f := failureWith(c, issuer); f != nil {
		all = append(all, f)
	}
	return all
}

// failureWith returns the last failed attempt with an issuer, or nil.
func failureWith(c *api.Certificate, issuer string) *api.CertificateFailure {
	for _, f := range c.GetFailures() {
		if f.Issuer == issuer {
			return f
		}
	}
	return nil
}

// isIssued reports whether a row has a certificate, valid or not. c may be nil.
func isIssued(c *api.Certificate) bool { return len(c.GetChain()) > 0 }
