package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestFindingsHaveRemediesAndLinks(t *testing.T) {
	shop, web := Subject{KindStack, "shop", "shop"}, Subject{KindService, "shop/web", "shop"}
	data, backup := Subject{KindVolume, "shop/data", "shop"}, Subject{KindBackup, "shop/data", "shop"}
	a := Subject{KindNode, "a", ""}
	late := func(id, advice string) func(*clusterStatus) {
		return func(p *clusterStatus) {
			p.backups = []*api.BackupStatus{{Subject: id, State: api.BackupLate, Advice: advice}}
		}
	}
	for name, c := range map[string]struct {
		spoil   func(*clusterStatus)
		subject Subject
		remedy  Remedy
		see     Subject
	}{
		"no leader": {spoil: func(p *clusterStatus) { p.info.Leader = "" }, subject: Subject{Kind: KindCluster}},
		"engine":    {spoil: func(p *clusterStatus) { p.info.Engines[0].Damage = "torn" }, subject: a},
		"unfit":     {spoil: func(p *clusterStatus) { p.unfit["a"] = "full" }, subject: a, see: a},
		"drain": {
			spoil: func(p *clusterStatus) {
				p.nodes[0].Availability = api.NodeDrain
				p.undrained = []*api.Task{{SlotId: "shop/db.1", NodeId: "a"}}
			},
			subject: a, remedy: RemedyActivateNode,
		},
		"first release": {
			spoil: func(p *clusterStatus) { failRelease(p, &api.ReleaseStep{}) }, subject: shop, see: shop,
		},
		"later release": {
			spoil: func(p *clusterStatus) {
				failRelease(p, &api.ReleaseStep{})
				p.hasSucceeded = map[string]bool{"shop": true}
			},
			subject: shop, remedy: RemedyRollBackStack, see: shop,
		},
		"outage": {
			spoil:   func(p *clusterStatus) { p.stacks[0].Services[0] = &api.ServiceStatus{Name: "web", Want: 1} },
			subject: web, see: web,
		},
		"one node": {
			spoil:   func(p *clusterStatus) { p.stacks[0].Services[0].OnlyNode = "a" },
			subject: web, remedy: RemedyRebalance,
		},
		"route": {
			spoil:   func(p *clusterStatus) { p.routes[0].Certificate.State = api.CertificateFailing },
			subject: Subject{KindRoute, "shop.test", ""}, remedy: RemedyRetryRoute,
		},
		"webhook": {
			spoil:   func(p *clusterStatus) { p.webhooks[0].Error = "404" },
			subject: Subject{KindWebhook, "ops", ""}, remedy: RemedyTestWebhook,
		},
		"image": {
			spoil: func(p *clusterStatus) {
				image := &api.Image{Stack: "shop", Id: "sha256:1a"}
				p.images = []*api.ListedImage{{Image: image, Releases: []uint64{0}}}
			},
			subject: Subject{KindImage, "sha256:1a", "shop"},
		},
		"lost volume": {
			spoil: func(p *clusterStatus) {
				p.volumes[0].Problem, p.volumes[0].Advice = "gone", "`orch volume recover shop/data` brings it back"
			},
			subject: data, remedy: RemedyRecoverVolume,
		},
		"waiting move": {
			spoil: func(p *clusterStatus) {
				p.volumes[0].Row.Operation = &api.VolumeOperation{Id: "x", Kind: api.OperationMove, Wait: &api.Wait{}}
			},
			subject: data, remedy: RemedyCancelOperation,
		},
		"failed move": {
			spoil:   func(p *clusterStatus) { p.volumes[0].Row.Operation.EndedAt = timestamppb.New(p.now) },
			subject: data,
		},
		"refuted backup": {
			spoil:   late("shop/data", "run `orch backup run shop/data` and `orch backup verify shop/data`"),
			subject: backup, remedy: RemedyRunBackup,
		},
		"overdue check": {
			spoil: late("shop/data", "run `orch backup verify shop/data`"), subject: backup, remedy: RemedyVerifyBackup,
		},
		"nothing to dump": {spoil: late("shop/data", "see `orch ps shop`"), subject: backup, see: shop},
		"unsettled data":  {spoil: late("shop/data", "see `orch volume ls`"), subject: backup, see: data},
		"no target":       {spoil: late("shop/data", "add it: `orch backup target add x URL`"), subject: backup},
		"cluster's backup": {
			spoil:   late(api.ClusterSubject, "run `orch backup run cluster`"),
			subject: Subject{KindBackup, api.ClusterSubject, ""}, remedy: RemedyRunBackup,
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := healthy()
			c.spoil(p)
			all := p.examine()
			require.Len(t, all, 1)
			require.Equal(t, c.subject, all[0].Subject)
			require.Equal(t, c.remedy, all[0].Remedy)
			require.Equal(t, c.see, all[0].See)
		})
	}
}
