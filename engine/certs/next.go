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
	// The version is the command set that all engines know. It is 0 until the cluster is created.
	if known := v.Cluster().GetVersion(); known > 0 && known < certificatesSince {
		return Plan{} // some engine is too old to apply the changes
	}
	p := &planner{view: v, settings: state.WithRouteDefaults(v.RouteSettings()), applied: applied, now: now}
	wanted := Names(v)
	for _, c := range v.Certificates() {
		if wanted[c.Name] == "" {
			p.planUnused(c)
		}
	}
	// First those without a certificate, then the next to expire.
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

// planner is the working set of one call of Next. Its methods that test a time, such as needsNewCertificate and mayAsk,
// also make the plan wake at that time if it is still ahead.
type planner struct {
	Plan
	view     state.View
	settings *api.RouteSettings
	applied  uint64
	now      time.Time
	busy     int // names in progress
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

// planUnused marks a certificate that no route has any more, and deletes it later. A row outlives its TXT records,
// because nothing else says that they have to be removed.
func (p *planner) planUnused(c *api.Certificate) {
	if p.planWithdrawal(c) {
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

// planName plans the next step for a host name, whose certificate may come from these issuers.
func (p *planner) planName(name string, issuers []string) {
	c := p.view.Certificate(name)
	if c.GetUnusedSince() != nil { // a route has the name again
		c = proto.CloneOf(c)
		c.UnusedSince = nil
		p.Changes = append(p.Changes, &api.Certify{Certificate: c})
		return // the change wakes the loop, which then plans with the new row
	}
	if p.planWithdrawal(c) {
		return // old TXT records are removed first, unless that has failed and waits for a retry
	}
	if !p.needsNewCertificate(c, issuers) {
		return
	}
	needsPublicCA := !slices.Contains(issuers, api.TLSInternal)
	if needsPublicCA && p.view.IsRehearsal() {
		return // a rehearsal orders nothing, so the name must not count as busy
	}
	if p.busy >= maxInProgress {
		return // one of the others will change the state when it is done
	}
	if needsPublicCA && len(Challenges(p.settings, name, c)) == 0 {
		return // a wildcard has to wait until the settings have a way to change DNS
	}
	if p.mayContinueOrder(c, issuers) {
		p.busy++
		p.continueOrder(c)
		return
	}
	// The first issuer that isn't pausing after a failure gets a new order. If all are, mayAsk has set the time to
	// wake.
	for _, id := range issuers {
		if p.mayAsk(c, id) {
			p.busy++
			p.planNewOrder(name, id)
			return
		}
	}
}

// needsNewCertificate reports whether a name lacks a usable certificate from one of its issuers, or is due for renewal.
// c may be nil.
func (p *planner) needsNewCertificate(c *api.Certificate, issuers []string) bool {
	if !isIssued(c) || !slices.Contains(issuers, c.Issuer) {
		return true
	}
	return p.isPostdated(c) || p.hasPassedElseWake(c.RenewsAt)
}

// mayContinueOrder reports whether a name has an order that can go on now. c may be nil.
func (p *planner) mayContinueOrder(c *api.Certificate, issuers []string) bool {
	o := c.GetOrder()
	if o == nil || !slices.Contains(issuers, o.Issuer) {
		return false
	}
	return p.mayAsk(c, o.Issuer) && p.now.Before(o.CreatedAt.AsTime().Add(orderLife))
}

// continueOrder plans the next step of a name's order.
func (p *planner) continueOrder(c *api.Certificate) {
	o := c.Order
	needsProof := o.Token != ""
	usesDNS := o.Challenge == api.ChallengeDNS
	// The CA may reach any node, so all of them should know the answer to the challenge first.
	// They do once they have applied the endpoint table up to c.Epoch, the log entry that last changed the row.
	awaitsNodes := p.applied < c.Epoch && p.now.Before(o.CreatedAt.AsTime().Add(challengeSpreadTimeout))
	switch {
	case !needsProof || o.AcceptedAt != nil:
		p.addStep(Step{Complete, c.Name, o.Issuer})
	case usesDNS && o.PublishedAt == nil:
		p.addStep(Step{Publish, c.Name, o.Issuer})
	case usesDNS && !o.Visible:
		p.addStep(Step{Await, c.Name, o.Issuer})
	case !usesDNS && awaitsNodes:
		p.wake(p.now.Add(nodePollInterval))
	default:
		p.addStep(Step{Accept, c.Name, o.Issuer})
	}
}

// mayAsk reports whether an issuer may be asked for a certificate now.
func (p *planner) mayAsk(c *api.Certificate, issuer string) bool {
	if i := p.view.Issuer(issuer); i.GetAccount() == "" && !p.mayRetry(i.GetFailure()) {
		return false // the registration of the account has failed
	}
	return p.mayRetry(failureWith(c, issuer))
}

// mayRetry reports whether the pause after a failure is over, or was set by a clock that was wrong. f may be nil.
func (p *planner) mayRetry(f *api.CertificateFailure) bool {
	return state.IsMisdated(f.GetAt().AsTime(), p.now) || p.hasPassedElseWake(f.GetRetryAt())
}

// isPostdated reports whether the cluster has signed a certificate while its clock was ahead, so that clients take it
// for not yet valid.
func (p *planner) isPostdated(c *api.Certificate) bool {
	// The hour is ca.Backdated: a certificate is valid from that long before it was signed.
	return c.Issuer == api.TLSInternal && c.ExpiresAt.AsTime().Sub(p.now) > InternalLife+time.Hour
}

// planNewOrder plans the next step towards a certificate from an issuer.
func (p *planner) planNewOrder(name, issuer string) {
	switch i := p.view.Issuer(issuer); {
	case i == nil:
		p.addStep(Step{Kind: Create, Issuer: issuer})
	case issuer == api.TLSInternal:
		p.addStep(Step{Sign, name, issuer})
	case i.Account == "":
		p.addStep(Step{Kind: Register, Issuer: issuer})
	default:
		p.addStep(Step{Order, name, issuer})
	}
}

// planContacts plans to change the contact of the accounts that have another one than the settings.
func (p *planner) planContacts() {
	for _, d := range p.settings.Directories {
		i := p.view.Issuer(d.Url)
		if i.GetAccount() != "" && i.Email != p.settings.Email && p.mayRetry(i.Failure) {
			p.addStep(Step{Kind: Register, Issuer: d.Url})
		}
	}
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
