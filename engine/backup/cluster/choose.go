package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Which saved state a cluster is restored from. A fork is a state whose history no other state includes. Normally there
// is one, the newest. There are several if, for example, a cluster was once restored from an older state; see
// lineage.go.

// Wanted says which of the states on a target to restore. The zero value is the newest one.
type Wanted struct {
	ClusterID, Cluster string    // as in the key file; without the id, any cluster will do
	At                 time.Time // it isn't newer than this
	Backup             string    // its id starts with this
}

// ChoiceError lists the states among which the operator has to choose with Wanted.Backup.
type ChoiceError string

func (e ChoiceError) Error() string { return string(e) }

func choiceError(why string, all []*savedState) ChoiceError {
	for _, s := range all {
		why += "\n  " + s.String()
	}
	return ChoiceError(why)
}

// choose returns the wanted one of some states, newest first. It never guesses between forks.
func (w Wanted) choose(all []*savedState) (*savedState, error) {
	named := filter(all, func(s *savedState) bool { return strings.HasPrefix(s.ID, w.Backup) }) // all, if none is named
	own := w.statesOfCluster(named)
	switch {
	case len(named) == 0:
		return nil, choiceError(fmt.Sprintf("The target has no backup %q of a cluster. Its newest ones are:", w.Backup),
			forks(all))
	case len(own) == 0:
		return nil, w.otherClusterError(named[0])
	case w.Backup != "" && len(own) > 1:
		return nil, choiceError(fmt.Sprintf("Several backups start with %q:", w.Backup), own)
	}
	i := slices.IndexFunc(own, func(s *savedState) bool { return w.At.IsZero() || !s.Time.After(w.At) })
	if i < 0 {
		return nil, fmt.Errorf("there is no backup of the cluster from %s or before: the oldest is from %s",
			w.At.UTC().Format(time.RFC3339), own[len(own)-1].Time.UTC().Format(time.RFC3339))
	}
	last := forks(own[i:]) // at least one, as nothing continues the state with the highest index
	if len(last) > 1 {
		return nil, choiceError(fmt.Sprintf("The target has %d forks, each with changes that the others lack. "+
			"Their newest backups are:", len(last)), last)
	}
	return last[0], nil
}

// statesOfCluster returns the states that may be the wanted cluster's.
func (w Wanted) statesOfCluster(all []*savedState) []*savedState {
	return filter(all, func(s *savedState) bool { return w.ClusterID == "" || s.mayBeOf(w.ClusterID, w.Cluster) })
}

func filter(all []*savedState, keep func(*savedState) bool) (kept []*savedState) {
	for _, s := range all {
		if keep(s) {
			kept = append(kept, s)
		}
	}
	return kept
}

// otherClusterError returns the error for a state of another cluster than the wanted one.
func (w Wanted) otherClusterError(s *savedState) error {
	return fmt.Errorf("the key file is for cluster %q (%s), but backup %.8s is of another cluster, named %q: check "+
		`the URL and the key file; to restore that cluster, use a copy of the file without the line "cluster-id"`,
		w.Cluster, w.ClusterID, s.ID, s.Host)
}
