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
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/span"
)

// InternalLife is the lifetime of the certificates of the cluster's own CA.
const InternalLife = 90 * 24 * time.Hour

const (
	// since is the command set that has certificates.
	since = 5
	// atOnce is how many names may be in progress at once.
	atOnce = 8
	// answersWithin is how long nodes may take until they answer a challenge. Then the CA is asked to validate
	// even if one can't apply the endpoint table, as it may reach another one.
	answersWithin = 30 * time.Second
	// orderLife is how long a CA may take for an order, before there is another one.
	orderLife = 30 * time.Minute
	// unusedLife is how long a certificate is kept that no route uses. A stack that is removed and declared again would
	// otherwise exhaust the number of certificates that a CA issues for a name, such as 5 a week.
	unusedLife = 48 * time.Hour
	// looksAgain is the pause between two looks at what is in effect on the nodes.
	looksAgain = 250 * time.Millisecond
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
	if known := v.Cluster().GetVersion(); known > 0 && known < since {
		return Plan{}
	}
	p := &planner{view: v, settings: state.Defaults(v.RouteSettings()), applied: applied, now: now}
	wanted := Names(v)
	for _, c := range v.Certificates() {
		if wanted[c.Name] == "" {
			p.unused(c)
		}
	}
	// First those without a certificate, then the next to expire.
	names := slices.SortedFunc(maps.Keys(wanted), func(a, b string) int {
		x, y := v.Certificate(a).GetExpiresAt().AsTime(), v.Certificate(b).GetExpiresAt().AsTime()
		return cmp.Or(x.Compare(y), strings.Compare(a, b))
	})
	for _, name := range names {
		p.name(name, issuers(p.settings, wanted[name]))
	}
	p.contacts()
	p.tickets()
	return p.Plan
}

// Names returns the host names of routes that need certificates, with the source: api.TLSAcme or api.TLSInternal.
func Names(v state.View) map[string]string {
	own, _ := names(v)
	return own
}

// names returns Names, and for each other host name the wildcard whose certificate it uses. A name does that if a route
// has the wildcard with the same source, its certificate is issued, and the name has none. So previews don't exhaust
// the number of certificates that a CA issues for a domain.
func names(v state.View) (all, covered map[string]string) {
	all, covered = map[string]string{}, map[string]string{}
	takenOver := map[string]bool{} // a hand-over waits for the name's own certificate
	for _, svc := range v.RoutedServices() {
		for _, r := range svc.Spec.GetRoutes() {
			if svc.Removed || r.Tls != api.TLSAcme && r.Tls != api.TLSInternal {
				continue
			}
			for _, name := range spec.RouteNames(r) {
				if all[name] != api.TLSAcme { // routes of different paths may differ: a public CA serves all clients
					all[name] = r.Tls
				}
				takenOver[name] = takenOver[name] || r.TakeOver != ""
			}
		}
	}
	for name, source := range all {
		_, parent, _ := strings.Cut(name, ".")
		if wildcard := "*." + parent; all[wildcard] == source && !takenOver[name] && v.Certificate(name) == nil &&
			len(v.Certificate(wildcard).GetChain()) > 0 {
			covered[name] = wildcard
			delete(all, name)
		}
	}
	return all, covered
}

// issuers returns the ids of the issuers for a source of certificates, in the order in which they are tried.
func issuers(s *api.RouteSettings, source string) []string {
	if source == api.TLSInternal {
		return []string{api.TLSInternal}
	}
	var all []string
	for _, d := range s.Directories {
		all = append(all, d.Url)
	}
	return all
}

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

// over reports whether a time has come, and wakes the caller then if it hasn't. Unset times have.
func (p *planner) over(t *timestamppb.Timestamp) bool {
	if t == nil || !t.AsTime().After(p.now) {
		return true
	}
	p.wake(t.AsTime())
	return false
}

func (p *planner) step(s Step) {
	isInternal := s.Kind == Create || s.Kind == Sign || s.Kind == Rotate // all others reach a CA or a DNS server
	if !slices.Contains(p.Steps, s) && (isInternal || !p.view.IsRehearsal()) {
		p.Steps = append(p.Steps, s)
	}
}

// unused marks a certificate that no route has any more, and deletes it later.
func (p *planner) unused(c *api.Certificate) {
	if p.withdraw(c) {
		return
	}
	switch {
	case len(c.Records) > 0 && c.UnusedSince != nil: // the next attempt to remove them comes first
	case len(c.Records) == 0 && (len(c.Chain) == 0 || c.Issuer == api.TLSInternal),
		c.UnusedSince != nil && p.over(timestamppb.New(c.UnusedSince.AsTime().Add(unusedLife))):
		p.Changes = append(p.Changes, &api.Certify{Certificate: c, Remove: true})
	case c.UnusedSince == nil:
		c = proto.CloneOf(c)
		c.UnusedSince, c.Order = timestamppb.New(p.now), nil
		p.Changes = append(p.Changes, &api.Certify{Certificate: c})
	}
}

// name plans the next step for a host name, whose certificate may come from these issuers.
func (p *planner) name(name string, issuers []string) {
	c := p.view.Certificate(name)
	if c.GetUnusedSince() != nil {
		c = proto.CloneOf(c)
		c.UnusedSince = nil
		p.Changes = append(p.Changes, &api.Certify{Certificate: c})
		return
	}
	if p.withdraw(c) {
		return
	}
	if len(c.GetChain()) > 0 && slices.Contains(issuers, c.Issuer) && !p.isPostdated(c) && !p.over(c.RenewsAt) {
		return
	}
	if p.view.IsRehearsal() && !slices.Contains(issuers, api.TLSInternal) {
		return // it must not count as busy
	}
	if p.busy >= atOnce {
		return // one of the others will change the state when it is done
	}
	if !slices.Contains(issuers, api.TLSInternal) && len(Challenges(p.settings, name, c)) == 0 {
		return // until the settings change
	}
	if o := c.GetOrder(); o != nil && slices.Contains(issuers, o.Issuer) && p.free(c, o.Issuer) &&
		p.now.Before(o.CreatedAt.AsTime().Add(orderLife)) {
		p.busy++
		answered := o.CreatedAt.AsTime().Add(answersWithin)
		switch dns := o.Challenge == api.ChallengeDNS; {
		case o.Token == "" || o.AcceptedAt != nil:
			p.step(Step{Complete, name, o.Issuer})
		case dns && o.PublishedAt == nil:
			p.step(Step{Publish, name, o.Issuer})
		case dns && !o.Visible:
			p.step(Step{Await, name, o.Issuer})
		case !dns && p.applied < c.Epoch && p.now.Before(answered):
			p.wake(p.now.Add(looksAgain))
		default:
			p.step(Step{Accept, name, o.Issuer})
		}
		return
	}
	for _, id := range issuers {
		if p.free(c, id) {
			p.busy++
			p.from(name, id)
			return
		}
	}
}

// free reports whether an issuer may be asked for a certificate now.
func (p *planner) free(c *api.Certificate, issuer string) bool {
	if i := p.view.Issuer(issuer); i.GetAccount() == "" && !p.mayRetry(i.GetFailure()) {
		return false
	}
	return p.mayRetry(failure(c, issuer))
}

// mayRetry reports whether the pause after a failure is over. f may be nil.
func (p *planner) mayRetry(f *api.CertificateFailure) bool {
	return state.IsMisdated(f.GetAt().AsTime(), p.now) || p.over(f.GetRetryAt())
}

// isPostdated reports whether the cluster has signed a certificate while its clock was ahead, so that clients take it
// for not yet valid.
func (p *planner) isPostdated(c *api.Certificate) bool {
	return c.Issuer == api.TLSInternal && c.ExpiresAt.AsTime().Sub(p.now) > InternalLife+time.Hour
}

// from plans the next step towards a certificate from an issuer.
func (p *planner) from(name, issuer string) {
	switch i := p.view.Issuer(issuer); {
	case i == nil:
		p.step(Step{Kind: Create, Issuer: issuer})
	case issuer == api.TLSInternal:
		p.step(Step{Sign, name, issuer})
	case i.Account == "":
		p.step(Step{Kind: Register, Issuer: issuer})
	default:
		p.step(Step{Order, name, issuer})
	}
}

// contacts plans to change the contact of the accounts that have another one than the settings.
func (p *planner) contacts() {
	for _, d := range p.settings.Directories {
		if i := p.view.Issuer(d.Url); i.GetAccount() != "" && i.Email != p.settings.Email &&
			p.mayRetry(i.Failure) {
			p.step(Step{Kind: Register, Issuer: d.Url})
		}
	}
}

// failure returns the last failed attempt with an issuer, or nil.
func failure(c *api.Certificate, issuer string) *api.CertificateFailure {
	for _, f := range c.GetFailures() {
		if f.Issuer == issuer {
			return f
		}
	}
	return nil
}
