package cluster

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/restic"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// history returns snapshots that are a minute apart, from "ID[<PARENT] INDEX TAGS..., ...". The tag host is their host.
func history(text string) (all []restic.Snapshot) {
	for i, entry := range strings.Split(text, ",") {
		words := strings.Fields(entry + " host=prod")
		s := restic.Snapshot{Time: noon.Add(time.Duration(i) * time.Minute), Tags: append(words[2:], "index="+words[1])}
		s.ID, s.Parent, _ = strings.Cut(words[0], "<")
		s.Host = s.Tag("host")
		all = append(all, s)
	}
	return all
}

func TestChoose(t *testing.T) {
	const restored = "a 10, x 50 lineage=L from-original=10"
	const forked = restored + ", b<a 20, y<x 60 lineage=L from-original=10"
	prod := Wanted{ClusterID: "P", Cluster: "prod"}
	for _, c := range []struct {
		name, history string
		wanted        Wanted
		result        string
	}{
		{"upgraded", "a 10, b<a 20, c<b 30 cluster=P", prod, "^c$"},
		{"thinned out", "a 10, c<b 30, e<d 50", prod, "^e$"},
		{"interrupted runs", "a 10, b<a 20, c<a 30, d<a 40, e<d 50", prod, "^e$"},
		{"a clock was ahead", "a 10, c<b 30, b<a 20", prod, "^c$"},
		{"one index, saved twice", "a 10, c<a 20, b<a 20", prod, "^b$"},
		{"restored", restored, prod, "^x$"},
		{"restored twice", restored + ", z 70 lineage=M from-original=10 from-L=50", prod, "^z$"},
		{"twice from one state", restored + ", z 70 lineage=M from-original=10", prod, "2 forks.* z x$"},
		{"from an older state", "a 10, b<a 20, x 50 lineage=L from-original=10", prod, "2 forks.* x b$"},
		{"forked", forked, prod, "2 forks.* y b$"},
		{"named", forked, Wanted{Backup: "a"}, "^a$"},
		{"unknown id", forked, Wanted{Backup: "q"}, `no backup "q".* y b$`},
		{"ambiguous id", "a1 10, a2 20", Wanted{Backup: "a"}, "Several.* a2 a1$"},
		{"before the fork", forked, Wanted{At: noon.Add(time.Second)}, "^a$"},
		{"too early", forked, Wanted{At: noon.Add(-time.Second)}, "the oldest is from 2026-01-01T12:00:00Z"},
		{"old fork, behind", "b 90, y 60", prod, "2 forks.* y b$"},
		{"old fork, ahead", "a 10, b<a 20, x<a 30, c<b 40, y<x 50", prod, "2 forks.* y c$"},
		{"shared", "a 10 cluster=P, s 20 cluster=S, t 30 host=staging", prod, "^a$"},
		{"shared, with a bare key", "a 10 cluster=P, s 20 cluster=S", Wanted{}, "2 forks.* s a$"},
		{"foreign", "s 20 cluster=S", prod, "of another cluster"},
		{"foreign and named", "a 10, s 20 cluster=S", Wanted{ClusterID: "P", Backup: "s"}, "of another cluster"},
	} {
		chosen, err := c.wanted.choose(statesOf(history(c.history)))
		got := regexp.MustCompile(`\n +(\w+).*`).ReplaceAllString(fmt.Sprint(err), " $1")
		if err == nil {
			got = chosen.ID
		}
		require.Regexp(t, c.result, got, c.name)
	}
}

func TestOtherWriter(t *testing.T) {
	v := newRig(t).store.View()
	const fork = "x 50 lineage=L from-original=10, own 60"
	for text, want := range map[string]string{
		"a 10, interrupted<a 20, own<a 30": "^$",
		fork:                               "^backup x ",
		"s 5 cluster=S, own 60 cluster=P":  "^backup s ",
		"a 10, b<a 20, own 30 lineage=L from-original=10": "^backup b ",
	} {
		require.Regexp(t, want, otherWriter(v, &api.BackupTarget{}, history(text), "own"), text)
	}
	all := history(fork)
	require.Empty(t, otherWriter(v, &api.BackupTarget{CreatedAt: timestamppb.New(all[1].Time)}, all, "own"))
	all[1].Time = noon.Add(2 * time.Hour)
	require.Empty(t, otherWriter(v, &api.BackupTarget{}, all, "own"))
}

func TestAnUntaggedStateIsKnownByItsContent(t *testing.T) {
	r := newRig(t)
	folder := Folder{Dir: t.TempDir(), Password: r.repo.Password}
	require.NoError(t, folder.writeState(r.store.View(), r.Key, ""))
	all := statesOf(history("a 10, b 20"))
	require.NoError(t, Wanted{ClusterID: "c"}.checkCluster(folder, all[0], all))
	err := Wanted{ClusterID: "other", Cluster: "prod"}.checkCluster(folder, all[0], all)
	require.ErrorAs(t, err, new(ChoiceError))
	require.Regexp(t, `(?s)backup b is of another cluster.*\n  a of `, err)
}
