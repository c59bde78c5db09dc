package event

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/state"
	"orch/engine/volume"
	"orch/engine/volume/drain"
)

// Warnings finds risks that no single change of the state announces. The zero value has reported none yet.
type Warnings struct {
	// Open decrypts the value of a secret, given by id.
	Open func(id string, sealed []byte) ([]byte, error)

	reported     map[string]time.Time  // by volume and message
	late         map[string]lateBackup // by backup.Title
	otherWriters map[string]time.Time  // when another writer was reported, by target
	judgedWakes  map[string]time.Time  // the last wake that has succeeded or was reported, by service
}

// remindAfter is the time after which a risk that lasts is reported again.
const remindAfter = 24 * time.Hour

// Next returns the risks that are new since the last call, or have lasted for a day.
func (w *Warnings) Next(v state.View, now time.Time) []*api.Event {
	unusable, rows := unusableVolumes(v)
	risks := slices.Concat(
		QuorumAtRisk(v, now), unrenewedCertificates(v, now), w.ownCertificates(v, now), unusable,
	)
	all := slices.Concat(
		w.risksToReport(risks, now), w.lateBackups(v, now), w.targetsWithOtherWriters(v, now), w.failedWakes(v, now),
	)
	for _, e := range all {
		e.Time = timestamppb.New(now)
		// Advice is added last, because it changes with the state, and that must not make a risk count as new.
		if row := rows[e]; row != nil {
			e.Message += "; " + advice.Text(advice.On(v, now).ForVolume(row)...)
		}
	}
	return all
}

// risksToReport returns the present risks that are to be reported now. It forgets the risks that are gone, so one
// that returns is reported at once.
func (w *Warnings) risksToReport(risks []*api.Event, now time.Time) (due []*api.Event) {
	previous := w.reported
	w.reported = map[string]time.Time{}
	for _, e := range risks {
		// The text identifies a risk, so it must not contain anything that changes with time, such as an age.
		key := e.Volume + e.Message
		if _, isDuplicate := w.reported[key]; isDuplicate {
			continue
		}
		reportedAt := previous[key]
		if needsReport(reportedAt, now) {
			reportedAt = now
			due = append(due, e)
		}
		w.reported[key] = reportedAt
	}
	return due
}

// needsReport reports whether to report a risk now. reportedAt is the zero time for a new one.
func needsReport(reportedAt, now time.Time) bool { return now.Sub(reportedAt) >= remindAfter }

// QuorumAtRisk reports that so many engines are down that the cluster can't lose another.
func QuorumAtRisk(v state.View, now time.Time) []*api.Event {
	// An engine that is still joining hasn't failed, and the cluster doesn't rely on it yet.
	engines := slices.DeleteFunc(slices.Clone(v.Engines()), state.IsJoining)
	var down []string
	allPlanned := true
	var lastToFail *api.Node
	for _, n := range engines {
		if n.Status != api.NodeDown {
			continue
		}
		down = append(down, n.Name)
		allPlanned = allPlanned && drain.IsPlannedStop(n, n.LastOutage)
		if lastToFail == nil || n.StatusSince.AsTime().After(lastToFail.StatusSince.AsTime()) {
			lastToFail = n
		}
	}
	up := len(engines) - len(down)
	quorum := len(engines)/2 + 1
	if len(down) == 0 || up > quorum {
		return nil
	}
	// A chat gets the risk as a part of the alarm about the last engine. The earlier alarms came before the risk.
	var follows *api.Event
	if hasJustRaisedAlarm(lastToFail, now) {
		follows = &api.Event{Type: "node.down"}
	}
	message := fmt.Sprintf(
		"%d of %d engines are up (down: %s): if one more fails, no task is replaced; see `orch cluster info`",
		up, len(engines), strings.Join(down, ", "))
	// If an operator has drained all those engines, as for a reboot, default webhooks are spared the event.
	return []*api.Event{
		{Scope: api.ScopeCluster, Type: "quorum.at_risk", Routine: allPlanned, Message: message, Follows: follows},
	}
}

// hasJustRaisedAlarm reports whether default webhooks were sent node.down for a node within the last minute.
func hasJustRaisedAlarm(n *api.Node, now time.Time) bool {
	wasSent := n.LastOutage != nil && !wasStartRoutine(n.LastOutage)
	return n.Status == api.NodeDown && wasSent && now.Sub(n.StatusSince.AsTime()) < time.Minute
}

// unrenewedCertificates reports certificates for which half of the time to renew them is over.
// One that is due for renewal 30 days before it expires is reported in its last 15 days.
func unrenewedCertificates(v state.View, now time.Time) (all []*api.Event) {
	for _, c := range v.Certificates() {
		if c.RenewsAt == nil || c.UnusedSince != nil {
			continue // no renewal is planned, or no route needs it
		}
		end := c.ExpiresAt.AsTime()
		validFor := end.Sub(now)
		overdueFor := now.Sub(c.RenewsAt.AsTime())
		if validFor < overdueFor {
			all = append(all, expiring(c.Name, end, "`orch route inspect "+c.Name+"` shows why it isn't renewed"))
		}
	}
	return all
}

// ownCertificates reports the certificates that routes have in secrets, if they expire soon.
func (w *Warnings) ownCertificates(v state.View, now time.Time) (all []*api.Event) {
	for _, svc := range v.RoutedServices() {
		own := &certs.Own{View: v, Stack: svc.Stack, Open: w.Open}
		for _, r := range svc.Spec.GetRoutes() {
			pair, _ := own.Served(r)
			if pair != nil && certs.IsExpiring(pair.Leaf, now) {
				e := expiring(r.Host, pair.Leaf.NotAfter, ownRenewalAdvice(r))
				e.Stack = svc.Stack
				all = append(all, e)
			}
		}
	}
	return all
}

func ownRenewalAdvice(r *api.RouteSpec) string {
	if r.LastGoodPair != nil {
		return "`orch route ls` shows why its replacement isn't served"
	}
	return fmt.Sprintf("give secret %q a new one", r.Certificate)
}

func expiring(name string, end time.Time, advice string) *api.Event {
	return &api.Event{
		Scope: api.ScopeCluster, Type: "certificate.expiring",
		Message: fmt.Sprintf("%s is valid until %s: %s", name, end.UTC().Format(time.RFC3339), advice),
	}
}

// unusableVolumes reports data that tasks can't use, and that no change of its row has announced. It also returns the
// row of each event.
func unusableVolumes(v state.View) (all []*api.Event, rows map[*api.Event]*api.Volume) {
	rows = map[*api.Event]*api.Volume{}
	for _, row := range v.Volumes() {
		switch d := volume.Diagnose(v, row); d.Condition {
		case api.VolumeStranded, api.VolumeSplit, api.VolumeOutdated, api.VolumeMismatched:
			e := volumeEvent(row, d.Condition, d.Problem)
			all = append(all, e)
			rows[e] = row
		default: // the row or its node has had an event
		}
	}
	return all, rows
}
