package problem

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/span"
)

const gib = 1 << 30

func TestShortages(t *testing.T) {
	now := healthy().Now
	in := func(d time.Duration) *timestamppb.Timestamp { return timestamppb.New(now.Add(d)) }
	grown := func(kind, name string, growth uint64) []*api.Consumer {
		return []*api.Consumer{{Kind: kind, Service: "shop/web", Name: name, Amount: 2 * growth, Growth: growth}}
	}
	filling := func(consumers []*api.Consumer) *api.Shortage {
		return &api.Shortage{
			Resource: api.ResourceDisk, Path: "/", Used: 80 * gib, Total: 100 * gib, EndsAt: in(5 * span.Day),
			GrowthPerDay: 4 * gib, Growth: 4 * gib, ComparedTo: in(-span.Day), Consumers: consumers, HasImages: true,
		}
	}
	ended := grown(api.ConsumerLayer, "shop/web.1#3", 40*gib)
	ended[0].TaskEnded = true
	for _, c := range []struct {
		shortage        *api.Shortage
		code            Code
		problem, advice string
	}{
		{
			filling(grown(api.ConsumerVolume, "shop/data", 3*gib)), CodeDiskFilling,
			"the root disk will be full in about 5d if its use keeps growing by 4 GiB a day; " +
				"80% of 100 GiB is in use; in the last 24h, volume shop/data has grown by 3 GiB",
			"enlarge the disk, or delete data through the service that uses the volume",
		},
		{
			filling(grown(api.ConsumerLog, "shop/web.1#3", 3*gib)), CodeDiskFilling,
			"the log of task shop/web.1#3 has grown", "`orch logs 'shop/web.1#3' --tail 20`",
		},
		{
			filling(grown(api.ConsumerLayer, "shop/web.1#3", gib/2)), CodeDiskFilling,
			"has grown by 512 MiB and other things by 3.5 GiB",
			"images; as for the layer of task shop/web.1#3, the task writes outside its volumes",
		},
		{filling(nil), CodeDiskFilling, "grown by 4 GiB, of which no task has a large part", "`du -xh -d 2 /`"},
		{
			&api.Shortage{
				Resource: api.ResourceDisk, Path: "/srv", Used: 99 * gib, Total: 100 * gib, NearlyFull: true,
				Consumers: ended,
			},
			CodeDiskFull, "the disk of /srv is nearly full, so writes may fail: 99% of 100 GiB is in use; " +
				"the layer of the ended task shop/web.1#3 takes 80 GiB",
			"`docker container prune --filter 'label=orch.task=shop/web.1#3'`",
		},
		{
			&api.Shortage{Resource: api.ResourceDisk, Path: "/srv", Used: gib - 4096, Total: gib, NearlyFull: true},
			CodeDiskFull, "the disk of /srv is full, so writes may fail", "`du -xh -d 2 /srv`",
		},
		{
			&api.Shortage{
				Resource: api.ResourceInodes, Path: "/srv", Used: 1000, Total: 1000, NearlyFull: true,
				Consumers: grown(api.ConsumerVolume, "/srv/my files", 400),
			},
			CodeDiskFull, "has no inodes left for new files, so writes may fail: " +
				"100% of its 1000 inodes are in use; " +
				"the folder /srv/my files of shop/web takes 800 inodes",
			"`du -x --inodes -d 2 '/srv/my files'`",
		},
		{
			&api.Shortage{
				Resource: api.ResourceMemory, Service: "shop/web", Used: gib, Total: 2 * gib, EndsAt: in(4 * span.Day),
				GrowthPerDay: gib / 4,
			},
			CodeMemoryShort, "a task on node a will reach its memory limit in about 4d",
			"`orch service restart shop/web`",
		},
		{
			&api.Shortage{
				Resource: api.ResourceMemory, Used: 7 * gib, Total: 8 * gib, ShortFor: durationpb.New(20 * time.Minute),
				Consumers: grown(api.ConsumerTasks, "", 2*gib),
			},
			CodeMemoryShort,
			"during 20m of the last day; the last time, 7 GiB of 8 GiB were in use; shop/web took 4 GiB",
			"`orch rebalance --dry-run`",
		},
		{
			&api.Shortage{Resource: api.ResourceCPU, Used: 3000, Total: 4000, ShortFor: durationpb.New(5 * time.Hour)},
			CodeCPUSaturated, "its CPUs were at least 90% busy during 5h of the last day", "`top` on its host",
		},
	} {
		ev := healthy()
		c.shortage.MeasuredAt = in(0)
		ev.Nodes[0].Facts.Shortages = []*api.Shortage{c.shortage}
		if c.shortage.NearlyFull && c.shortage.Resource == api.ResourceDisk {
			ev.Nodes[0].Facts.Runtimes[0].FullFolders = []string{"/srv/docker"} // it isn't reported twice
		}
		found := ev.Examine()
		require.Len(t, found, 1, c.problem)
		require.Equal(t, c.code, found[0].Code)
		require.Equal(t, c.code != CodeDiskFull, found[0].Severity == Note)
		require.Contains(t, found[0].Problem, c.problem)
		require.Contains(t, found[0].Advice, c.advice)
	}
}

// Webhooks hear of each filling disk once, however its figures change. If it does get full, its alarm doesn't end.
func TestEachForecastIsRaisedOnce(t *testing.T) {
	ev := healthy()
	var watch Watch
	var rows []*api.Problem
	for minute := range uint64(600) {
		ev.Now = ev.Now.Add(time.Minute)
		shortages := []*api.Shortage{{Path: "/"}, {Path: "/srv"}}[:1+minute/300]
		for _, s := range shortages {
			s.Resource, s.Used, s.Total, s.GrowthPerDay = api.ResourceDisk, minute, 1000, minute
			s.EndsAt = timestamppb.New(ev.Now.Add(span.Day))
			s.NearlyFull = minute > 500
		}
		ev.Nodes[0].Facts.Shortages = shortages
		for _, n := range ev.Nodes {
			n.Facts.CertificateUntil = nil
		}
		rows = append(rows, watch.Next(ev.Examine(), rows, func() []*api.Event { return nil }, ev.Now)...)
	}
	var codes []Code
	for _, row := range rows {
		require.False(t, row.Ended)
		codes = append(codes, Code(row.Code))
	}
	require.Equal(t, []Code{CodeDiskFilling, CodeDiskFilling, CodeDiskFull, CodeDiskFull}, codes)
}

func TestAdviceForAVolumeThatFillsItsDisk(t *testing.T) {
	ev := healthy()
	node := ev.Nodes[0]
	node.Facts.Shortages = []*api.Shortage{{
		Resource: api.ResourceDisk, Path: "/srv", Used: 99 * gib, Total: 100 * gib, NearlyFull: true,
		Consumers: []*api.Consumer{{Kind: api.ConsumerVolume, Name: "shop/data", Amount: 90 * gib}},
	}}
	advice := func() string {
		found := ev.Examine()
		require.Len(t, found, 1)
		return found[0].Advice
	}
	status := &api.VolumeStatus{
		Id: "shop/data", Node: node.Name,
		Row: &api.Volume{Id: "shop/data", Kind: api.VolumeManaged, NodeId: node.Id, NodeName: node.Name, Exists: true},
	}
	ev.Volumes = []*api.VolumeStatus{status}
	require.Regexp(t, "^enlarge the disk, or delete data through the service [^`]*$", advice(), "it can't move")

	status.MoreRoom = &api.Advice{Steps: []*api.AdviceStep{{Command: "orch volume move shop/data b"}}}
	require.Contains(t, advice(), "`orch volume move shop/data b`")

	status.MoreRoom = nil
	status.Row.Trash = &api.VolumeTrash{}
	ev.Volumes, ev.Trash = nil, ev.Volumes
	require.Contains(t, advice(), "orch volume purge")
	require.NotContains(t, advice(), "move")
	require.NotContains(t, advice(), "delete data")

	node.Facts.Shortages[0].Consumers = nil // no task uses the disk any more
	require.Contains(t, advice(), "orch volume purge")

	node.Facts.Shortages = nil
	node.Facts.Runtimes[0].FullFolders = []string{"/var/lib/docker"}
	require.Contains(t, advice(), "orch volume purge")
}

func TestALogThatHasFilledDockersDiskHasToGoBeforeADeployment(t *testing.T) {
	ev := healthy()
	ev.Stacks[0].Services[0].Runtime = api.RuntimeDocker
	const service = "shop/web"
	disk := &api.Shortage{
		Resource: api.ResourceDisk, Path: "/var/lib/docker", Used: 99 * gib, Total: 100 * gib, NearlyFull: true,
		Consumers: []*api.Consumer{{Kind: api.ConsumerLog, Name: service + ".1#1", Service: service, Amount: 90 * gib}},
	}
	ev.Nodes[0].Facts.Shortages = []*api.Shortage{disk}
	require.NotContains(t, ev.Examine()[0].Advice, "truncate")
	disk.Used = disk.Total
	require.Contains(t, ev.Examine()[0].Advice, "first discard the log on its host with `docker ps")
}
