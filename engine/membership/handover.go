package membership

import (
	"context"
	"errors"
	"time"

	"orch/engine/membership/fitness"
	"orch/internal/wake"
)

const (
	// fitEvery is the interval at which an engine checks whether it can do its work.
	fitEvery = time.Second
	// transferTimeout is the time limit for a transfer of leadership.
	transferTimeout = 2 * time.Second
)

// watchFitness checks periodically, and after failures, whether this engine can do its work. If it
// can't, it hands leadership to one that can.
func (m *Member) watchFitness(ctx context.Context) {
	for {
		now := time.Now()
		m.Fitness.Add(now, errors.Join(fitness.Host(m.Folder.Dir), m.Store.Trouble()))
		if m.Serving() { // only the leader gets the announcements with which clocks are compared
			m.Fitness.Add(now, m.clockErrors()[m.ID])
		}
		// This tests Leads, not Serving: an unfit engine may win an election, and never get far enough to serve.
		if why := m.Fitness.Why(now); why != "" && m.Store.Leads() {
			if fit := m.otherFitEngines(); len(fit) > 0 {
				m.Logger.Warn("this engine can't do its work; handing leadership over", "reason", why)
				m.transfer(ctx, fit)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wake.Aligned(fitEvery)):
		case <-m.failed.C():
		}
	}
}

// HandOver transfers leadership to another engine, if this one leads and there is another. It is called before an
// engine stops or leaves, so even an unfit successor will do.
func (m *Member) HandOver() {
	if m.Store.Leads() && len(m.Store.Members()) > 1 {
		m.transfer(context.Background(), m.otherFitEngines())
	}
}

// transfer hands leadership to one of the fit engines, or to any engine if none is fit.
func (m *Member) transfer(ctx context.Context, fit []string) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	var err error
	if len(fit) > 0 {
		err = m.Store.TransferTo(ctx, fit...)
	} else {
		err = m.Store.Transfer(ctx)
	}
	if err != nil {
		m.Logger.Warn("cannot hand leadership over", "error", err)
	}
}

// otherFitEngines returns the ids of the other engines that could lead.
func (m *Member) otherFitEngines() []string {
	unfit := m.Unfit()
	var fit []string
	for _, s := range m.servers() {
		if s.ID == m.ID || !s.Voter {
			continue
		}
		if m.announcements.recent(s.ID) != nil && unfit[s.ID] == "" {
			fit = append(fit, s.ID)
		}
	}
	return fit
}

// clockErrors returns the errors of engines' clocks, by engine id, as the leader knows them.
func (m *Member) clockErrors() map[string]error {
	ahead := map[string]time.Duration{m.ID: 0}
	for _, s := range m.servers() {
		if a := m.announcements.recent(s.ID); a != nil && s.ID != m.ID {
			ahead[s.ID] = a.ClockAhead.AsDuration()
		}
	}
	return fitness.Clocks(ahead)
}

// Unfit implements clusterapi.Engines. It returns why engines can't do their work, by node id. Only
// the leader knows this about others.
func (m *Member) Unfit() map[string]string {
	unfit := map[string]string{}
	if m.Serving() {
		for id, err := range m.clockErrors() {
			unfit[id] = err.Error()
		}
		// An engine's own reason replaces its clock's error, and stays until it announces something else.
		for _, s := range m.servers() {
			if a := m.announcements.get(s.ID); a != nil && a.Unfit != "" {
				unfit[s.ID] = a.Unfit
			}
		}
	}
	if why := m.WhyUnfit(); why != "" {
		unfit[m.ID] = why
	}
	return unfit
}

// WhyUnfit returns why this engine can't do its work, or "". A write that hangs isn't recorded in Fitness, as that
// would pass leadership around while all disks are slow. The store resigns for it if that helps.
func (m *Member) WhyUnfit() string {
	if err := m.Store.Hang(); err != nil {
		return err.Error()
	}
	return m.Fitness.Why(time.Now())
}

// Failed implements clusterapi.Engines. It reports whether this host is to blame for an error, and if so, makes the
// engine unfit.
func (m *Member) Failed(err error) bool {
	if !fitness.IsHostError(err) {
		return false
	}
	m.Fitness.Add(time.Now(), err)
	m.failed.Set()
	return true
}
