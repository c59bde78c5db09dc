package manage

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/load"
	"orch/cmd/internal/term"
	"orch/internal/bytesize"
	"orch/internal/prose"
)

// topOrders has the values of `orch top --sort`.
var topOrders = []string{"cpu", "memory", "requests", "disk", "name"}

// sortLoad sorts the tables by one of topOrders, the largest value first, and what is equal by name.
func sortLoad(l *load.Load, order string) {
	key := func(cpu float64, memory uint64, requests float64, disk uint64) float64 {
		switch order {
		case "cpu":
			return cpu
		case "memory":
			return float64(memory)
		case "requests":
			return requests
		case "disk":
			return float64(disk)
		}
		return 0 // all are equal, so the names decide
	}
	service := func(x *load.Service) float64 { return key(x.CPU, x.Memory, x.Requests, 0) }
	// Only services count requests, so the other tables fall back to their CPU usage.
	node := func(x *load.Node) float64 { return key(x.CPU, x.Memory, x.CPU, 0) }
	task := func(x *load.Task) float64 { return key(x.CPU, x.Memory, x.CPU, x.Space()) }
	slices.SortFunc(l.Nodes, func(a, b *load.Node) int {
		return cmp.Or(cmp.Compare(node(b), node(a)), cli.CompareIDs(a.Node, b.Node))
	})
	slices.SortFunc(l.Services, func(a, b *load.Service) int {
		return cmp.Or(cmp.Compare(service(b), service(a)), cli.CompareIDs(a.Service, b.Service))
	})
	slices.SortFunc(l.Tasks, func(a, b *load.Task) int {
		return cmp.Or(cmp.Compare(task(b), task(a)), cli.CompareIDs(a.Task, b.Task))
	})
}

// loadText returns the tables of nodes, services and tasks, shortened to room lines; 0: all. wide adds a column.
func loadText(l *load.Load, room int, more topColumns) string {
	var out strings.Builder
	for _, node := range slices.Sorted(maps.Keys(l.Silent)) {
		reason := l.Silent[node]
		if reason == load.AnsweredOnce {
			fmt.Fprintf(&out, "Node %s is not shown yet: %s\n", node, reason)
		} else {
			fmt.Fprintf(&out, "Node %s is not responding: %s\n", node, reason)
		}
	}
	tables := [][][]string{nodeRows(l), serviceRows(l), taskRows(l, more)}
	footnote := abandonedNote(l)
	if more.disk {
		tables = [][][]string{diskRows(l), taskRows(l, more)}
		footnote = ""
	}
	hasOnlyHeader := func(t [][]string) bool { return len(t) == 1 }
	tables = slices.DeleteFunc(tables, hasOnlyHeader)
	longest := math.MaxInt
	if room > 0 {
		blankLines := len(tables) - 1
		longest = longestTable(tables, room-len(l.Silent)-blankLines-strings.Count(footnote, "\n"))
	}
	for i, t := range tables {
		if i > 0 {
			out.WriteString("\n")
		}
		rest := 0
		if len(t) > longest {
			rest = len(t) - (longest - 1)
			t = t[:longest-1]
		}
		columns := term.NewColumns(&out)
		for _, row := range t {
			columns.Row(row...)
		}
		_ = columns.Flush() // a strings.Builder takes everything
		if rest > 0 {
			fmt.Fprintf(&out, "… %d more\n", rest)
		}
	}
	return out.String() + footnote
}

// abandonedNote returns the lines that name the services whose requests time out, or "". Such requests may be long
// polls, so they aren't errors. But without a word about them, a service that hangs would look flawless.
func abandonedNote(l *load.Load) string {
	var rates []string
	for _, s := range l.Services {
		if s.Abandoned > 0 {
			rates = append(rates, decimal(s.Abandoned)+"/s to "+s.Service)
		}
	}
	if len(rates) == 0 {
		return ""
	}
	return "\nERRORS % leaves out requests that timed out: " + prose.FirstFew(rates) + ".\n"
}

func nodeRows(l *load.Load) [][]string {
	nodes := [][]string{{"NODE", "CPU %", "CPUS", "MEM", "MEM %", "DISK", "DISK %", "TASKS"}}
	for _, n := range l.Nodes {
		nodes = append(nodes, []string{
			n.Node, decimal(n.CPU), fmt.Sprint(n.CPUs), bytesize.Short(n.Memory), share(n.Memory, n.MemoryTotal),
			bytesize.Short(n.Disk), share(n.Disk, n.DiskTotal), fmt.Sprint(n.Tasks),
		})
	}
	return nodes
}

// diskRows returns the disks of all nodes, the fullest first.
func diskRows(l *load.Load) [][]string {
	type nodeDisk struct {
		node string
		load.Disk
	}
	var all []nodeDisk
	for _, n := range l.Nodes {
		if len(n.Disks) == 0 { // its agent is older, or has just started
			all = append(all, nodeDisk{n.Node, load.Disk{Path: "(data folder)", Used: n.Disk, Total: n.DiskTotal}})
		}
		for _, d := range n.Disks {
			all = append(all, nodeDisk{n.Node, d})
		}
	}
	use := func(d nodeDisk) float64 { return float64(d.Used) / float64(max(d.Total, 1)) }
	slices.SortStableFunc(all, func(a, b nodeDisk) int { return cmp.Compare(use(b), use(a)) })
	rows := [][]string{{"NODE", "DISK", "USED", "SIZE", "USED %", "INODES %"}}
	for _, d := range all {
		inodes := "-"
		if d.InodesTotal > 0 {
			inodes = share(d.InodesUsed, d.InodesTotal)
		}
		rows = append(rows, []string{
			d.node, d.Path, bytesize.Short(d.Used), bytesize.Short(d.Total), share(d.Used, d.Total), inodes,
		})
	}
	return rows
}

func serviceRows(l *load.Load) [][]string {
	services := [][]string{{"SERVICE", "CPU %", "MEM", "REQUESTS/S", "ERRORS %", "P99"}}
	for _, s := range l.Services {
		row := []string{s.Service, decimal(s.CPU), bytesize.Short(s.Memory), decimal(s.Requests), "-", "-"}
		if s.Requests > 0 {
			row[4], row[5] = decimal(s.Errors), latency(s.P99)
		}
		services = append(services, row)
	}
	return services
}

// topColumns are the optional parts of the tables. Scripts may read the last column, so the default gets no new ones.
type topColumns struct{ wide, disk bool }

func columnsOf(order string, wide bool) topColumns {
	return topColumns{wide: wide, disk: order == "disk"}
}

func taskRows(l *load.Load, more topColumns) [][]string {
	tasks := [][]string{{"TASK", "NODE", "CPU %", "MEM", "RECV/S", "SENT/S", "READ/S", "WRITE/S"}}
	if more.wide {
		tasks[0] = append(tasks[0], "PROCESSES")
	}
	if more.disk {
		tasks[0] = append(tasks[0], "LAYER", "LOG", "VOLUMES")
	}
	for _, t := range l.Tasks {
		row := []string{
			t.Task, t.Node, decimal(t.CPU), bytesize.Short(t.Memory), "-", "-",
			bytesize.Short(t.Read), bytesize.Short(t.Written),
		}
		if t.Network {
			row[4], row[5] = bytesize.Short(t.Received), bytesize.Short(t.Sent)
		}
		if more.wide {
			row = append(row, fmt.Sprint(t.Processes))
		}
		if more.disk {
			row = append(row, sizeIfKnown(t.Layer), sizeIfKnown(t.Log), sizeIfKnown(t.Volumes))
		}
		tasks = append(tasks, row)
	}
	return tasks
}

func sizeIfKnown(bytes *uint64) string {
	if bytes == nil {
		return "-"
	}
	return bytesize.Short(*bytes)
}

// minTableLines has room for the header, one row, and the line that counts the others.
const minTableLines = 3

// longestTable returns how many lines a table may have so that all fit into room, but at least minTableLines.
func longestTable(tables [][][]string, room int) int {
	for longest := room; longest > minTableLines; longest-- {
		sum := 0
		for _, t := range tables {
			sum += min(len(t), longest)
		}
		if sum <= room {
			return longest
		}
	}
	return minTableLines
}

// decimal returns a number with one decimal if it is below 100.
func decimal(n float64) string {
	if n < 99.95 {
		return fmt.Sprintf("%.1f", n)
	}
	return fmt.Sprintf("%.0f", n)
}

// share returns the percentage that part is of all.
func share(part, all uint64) string {
	return fmt.Sprintf("%.0f", 100*float64(part)/float64(max(all, 1)))
}

// latency returns a time in seconds with two digits.
func latency(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	unit := time.Duration(1)
	for d/unit >= 100 {
		unit *= 10
	}
	return d.Round(unit).String()
}
