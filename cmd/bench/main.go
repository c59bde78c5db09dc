// Command bench measures orch as a whole, next to a peer or a limit in the same
// run, and prints a table: `make bench`. The values are medians of a few rounds on
// this machine; none makes it fail.
//
//	bench [-orch bin/orch] [-rounds 5] [-only eval,compose,start,rollouts,idle,heal,update]
//	bench -cluster [-orch bin/orch] [-rounds 3] [-only bare,swarm,orch,starts,idle,volumes,move,memory,faults,images]
//	               [-only backups,backup-speed,backup-faults]
//	               [-only defaults,rollback,overload] [-replicas 12]
//	               [-only postgres,postgres-updates,postgres-faults]
//	               [-only scaling,asleep,wake,cycles,step] [-cycles 100]
//	               [-megabytes 2000]
//	bench -network [-orch bin/orch] [-rounds 3] [-only proxy,compress,idle,start,convergence]
//	bench -scale [-nodes 1000] [-tasks 10000] [-only one,square,many,networks,tenth,hundredth,plan,history,soak]
//	             [-profile FOLDER]
//
// The second form is `make bench-cluster`, see package cluster; the third is
// `make bench-network`, see package network; the last is `make bench-scale`, see package scale.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"orch/cmd/bench/cluster"
	"orch/cmd/bench/network"
	"orch/cmd/bench/scale"
	"orch/cmd/internal/daemon"
	"orch/internal/bytesize"
	"orch/internal/child"
	"orch/playbooks/eval"
)

// row is one line of the table, with the ratio of got to peer.
type row struct {
	what                string
	got, peer           time.Duration
	gotBytes, peerBytes int64  // instead of got and peer
	than                string // describes peer: another program's time, or a limit
	goal                string
	note                string
}

type bench struct {
	orch   string
	rounds int
	dir    string // removed at the end of the run
	rows   []row
}

func main() {
	child.Dispatch(child.Table{
		child.Eval: eval.Program{}.EvalMain, child.Strategy: eval.StrategyMain, child.Proxy: daemon.ProxyMain,
		network.Backend: network.BackendMain, network.Ingress: network.IngressMain, scale.Kind: scale.ChildMain,
	})
	orch := flag.String("orch", "bin/orch", "the binary to measure")
	rounds := flag.Int("rounds", 0, "rounds, of which the median counts "+
		"(default 5; with -cluster 3, and one for slow measurements)")
	only := flag.String("only", "", "comma-separated parts to run")
	three := flag.Bool("cluster", false, "measure a cluster of three hosts, next to Docker Swarm on the same hosts")
	megabytes := flag.Int("megabytes", 2000, "with -cluster -only images: the size of the large image")
	cycles := flag.Int("cycles", 100, "with -cluster -only scaling: sleeps and wakes, with 100 requests each")
	replicas := flag.Int("replicas", 12, "with -cluster -only rollback: the size of the service")
	data := flag.Bool("network", false, "measure the data plane, next to HAProxy")
	many := flag.Bool("scale", false, "measure one engine with many nodes and tasks")
	nodes := flag.Int("nodes", 1000, "with -scale: simulated nodes")
	tasks := flag.Int("tasks", 10_000, "with -scale: tasks")
	minutes := flag.Int("minutes", 10, "with -scale -only soak: how long it lasts")
	profile := flag.String("profile", "", "with -scale: `folder` for profiles of the engine")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var err error
	if *many {
		err = scale.Run(ctx, scale.Config{
			Orch: *orch, Nodes: *nodes, Tasks: *tasks, Only: *only, Minutes: *minutes, Profile: *profile,
			Out: os.Stdout,
		})
	} else if *data {
		err = network.Run(ctx, network.Config{Orch: *orch, Rounds: *rounds, Only: *only, Out: os.Stdout})
	} else if *three {
		err = cluster.Run(ctx, cluster.Config{
			Orch: *orch, Rounds: *rounds, Only: *only, Megabytes: *megabytes, Cycles: *cycles, Replicas: *replicas,
			Out: os.Stdout,
		})
	} else {
		err = run(ctx, *orch, cmp.Or(*rounds, 5), *only)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, orch string, rounds int, only string) error {
	dir, err := os.MkdirTemp("", "orch-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b := &bench{orch: orch, rounds: rounds, dir: dir}
	for _, part := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"eval", b.eval},
		{"compose", b.compose},
		{"rollouts", b.rollouts},
		{"idle", b.idle},
		{"start", b.start},
		{"heal", b.heal},
		{"update", b.update},
	} {
		if only != "" && !slices.Contains(strings.Split(only, ","), part.name) {
			continue
		}
		fmt.Fprintf(os.Stderr, "bench: %s …\n", part.name)
		if err := part.run(ctx); err != nil {
			fmt.Fprintf(os.Stderr, "bench: skipping %s: %v\n", part.name, err)
		}
		if ctx.Err() != nil {
			break
		}
	}
	if len(b.rows) == 0 {
		return errors.Join(ctx.Err(), errors.New("nothing could be measured"))
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "WHAT\tORCH\tPEER OR LIMIT\tRATIO\tGOAL\tNOTE")
	for _, r := range b.rows {
		got := short(r.got)
		peer := ""
		ratio := ""
		if r.peer > 0 {
			peer = short(r.peer) + " " + r.than
			ratio = fmt.Sprintf("%.2f", float64(r.got)/float64(r.peer))
		}
		if r.peerBytes > 0 {
			got, peer = bytesize.Format(r.gotBytes), bytesize.Format(r.peerBytes)+" "+r.than
			ratio = fmt.Sprintf("%.2f", float64(r.gotBytes)/float64(r.peerBytes))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", r.what, got, peer, ratio, r.goal, r.note)
	}
	return w.Flush()
}

// short returns a rounded duration, or "" for 0.
func short(d time.Duration) string {
	switch {
	case d == 0:
		return ""
	case d < 10*time.Millisecond:
		return d.Round(10 * time.Microsecond).String()
	}
	return d.Round(time.Millisecond).String()
}

func median[T cmp.Ordered](all []T) T {
	slices.Sort(all)
	return all[len(all)/2]
}

// timed returns how long do took.
func timed(do func() error) (time.Duration, error) {
	started := time.Now()
	err := do()
	return time.Since(started), err
}
