package cluster

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// The lines of the table.
const (
	form        = "cluster of three created"
	create      = "create to 12 running"
	update      = "rolling update by 2, monitor 0.1 s"
	rolledBack  = "update that fails at once, to rolled back"
	crash       = "one container killed to replaced"
	drain       = "drain a host to 12 running elsewhere"
	stopped     = "leader stopped gracefully to next write"
	hostCut     = "host cut off to 12 running elsewhere"
	leaderWrite = "leader cut off to next write"
	leaderTasks = "leader's host cut off to 12 running elsewhere"
	leaderHang  = "leader's disk hangs to next write"
	back        = "healed to whole, nothing twice"
	idleCPU     = "idle: part of a core on a host"
	idleWakeups = "idle: wake-ups of threads per second"
	rss         = "memory of a manager or engine, 12 running"
	rssPrivate  = "the same without the mapped binary"
	rssDocker   = "dockerd's part of it, above idle"
)

var lines = []struct{ what, goal string }{
	{form, ""},
	{create, "orch/swarm 1"},
	{update, "orch/swarm 1"},
	{rolledBack, "orch/swarm 1"},
	{crash, "orch/swarm 1"},
	{drain, ""},
	{stopped, "0.5s"},
	{hostCut, "5s"},
	{leaderWrite, "2s"},
	{leaderTasks, "6s"},
	{leaderHang, "10s"},
	{back, ""},
	{idleCPU, "0.5 %"},
	{idleWakeups, ""},
	{rss, "50 MiB"},
	{rssPrivate, ""},
	{rssDocker, ""},
}

// table has the results of all rounds and systems.
type table struct {
	took  map[[2]string][]time.Duration // by system and line
	notes map[[2]string]string
}

// column is a system's part of a table.
type column struct {
	*table
	name string
}

func (t *table) of(system string) column { return column{t, system} }

func (c column) add(what string, took time.Duration) { c.table.add(c.name, what, took) }

func (c column) note(what, text string) {
	c.notes[[2]string{c.name, what}] = text
}

func (t *table) add(system, what string, took time.Duration) {
	key := [2]string{system, what}
	t.took[key] = append(t.took[key], took)
}

func (t *table) median(system, what string) time.Duration {
	if all := t.took[[2]string{system, what}]; len(all) > 0 {
		return median(all)
	}
	return 0
}

func (t *table) print(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "12 REPLICAS ON 3 HOSTS\tSWARM\tORCH\tORCH/SWARM\tGOAL")
	for _, l := range lines {
		theirs, ours := t.median("swarm", l.what), t.median("orch", l.what)
		fmt.Fprintf(w, "%s\t%s%s\t%s%s\t%s\t%s\n", l.what,
			short(theirs), t.notes[[2]string{"swarm", l.what}], short(ours), t.notes[[2]string{"orch", l.what}],
			ratio(ours, theirs), l.goal)
	}
	return w.Flush()
}

func short(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return fmt.Sprintf("%.2fs", d.Seconds())
}

func ratio(a, b time.Duration) string {
	if a == 0 || b == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", float64(a)/float64(b))
}
