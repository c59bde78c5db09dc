package place

import "orch/engine/api"

// evidence is how sure the cluster is that a copy has data, in increasing order. It needs levels because a node's last
// report may be old: Volume.Empty is from that report, and Volume.Written says that a writer has run since.
type evidence int

const (
	noData        evidence = iota // the copy was never created, or is known to be empty
	possibleData                  // it was empty, but that may have changed; a new slot must not ignore it
	assumedData                   // a task has started on it, and its node has yet to report
	confirmedData                 // its node has seen files, or an operation or an operator has to act on it
)

// dataIn returns the evidence for data in a row.
func (l *Ledger) dataIn(row *api.Volume) evidence {
	switch {
	case isFaulty(row):
		return confirmedData // so that its tasks wait for an operator, instead of starting empty elsewhere
	case HasAssumedData(row) && row.Written: // a report that finds files clears Written
		return assumedData
	case HasAssumedData(row):
		return confirmedData
	case !row.Exists:
		return noData
	case row.Written, !l.tracksWriters(), l.view.Node(row.NodeId).GetStatus() != api.NodeUp:
		return possibleData
	}
	return noData
}

// hasAtLeast returns a test for filter and prefer.
func (l *Ledger) hasAtLeast(least evidence) func(*api.Volume) bool {
	return func(row *api.Volume) bool { return l.dataIn(row) >= least }
}

// HasAssumedData reports whether data in a row is assumed or confirmed. A busy row is in an operation, such as an
// import, which may be about to fill it.
func HasAssumedData(row *api.Volume) bool {
	if isFaulty(row) || row.Busy() {
		return true
	}
	return row.Exists && !row.Empty
}

// isUntouched reports whether a row had no data when its node last looked, and no writer has run on it since.
func isUntouched(row *api.Volume) bool { return !HasAssumedData(row) && !row.Written }
