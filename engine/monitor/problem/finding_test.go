package problem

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
	late := func(id, advice string) func(*Evidence) {
		return func(p *Evidence) {
			p.Backups = []*api.BackupStatus{{Subject: id, State: api.BackupLate, Advice: advice}}
		}
	}
	for name, c := range map[string]struct {
		spoil   func(*Evidence)
		subject Subject
		remedy  Remedy
		see     Subject
	}{
		"no leader": {spoil: func(p *Evidence) { p.Info.Leader = "" }, subject: Subject{Kind: KindCluster}},
		"engine":    {spoil: func(p *Evidence) { p.Info.Engines[0].Damage = "torn" }, subject: a},
		"unfit":     {spoil: func(p *Evidence) { p.Unfit["a"] = "full" }, subject: a},
		"drain": {
			spoil: func(p *Evidence) {
				p.Nodes[0].Availability = api.NodeDrain
				p.Undrained = []*api.Task{{SlotId: "shop/db.1", NodeId: "a"}}
			},
			subject: a, remedy: RemedyActivateNode,
		},
		"first release": {
			spoil: func(p *Evidence) { failRelease(p, &api.ReleaseStep{}) }, subject: shop, see: shop,
		},
		"later release": {
			spoil: func(p *Evidence) {
				failRelease(p, &api.ReleaseStep{})
				p.HasSucceeded = map[string]bool{"shop": true}
			},
			subject: shop, remedy: RemedyRollBackStack, see: shop,
		},
		"outage": {
			spoil:   func(p *Evidence) { p.Stacks[0].Services[0] = &api.ServiceStatus{Name: "web", Want: 1} },
			subject: web, see: web,
		},
		"one node": {
			spoil:   func(p *Evidence) { p.Stacks[0].Services[0].OnlyNode = "a" },
			subject: web, remedy: RemedyRebalance,
		},
		"route": {
			spoil:   func(p *Evidence) { p.Routes[0].Certificate.State = api.CertificateFailing },
			subject: Subject{KindRoute, "shop.test", ""}, remedy: RemedyRetryRoute,
		},
		"webhook": {
			spoil:   func(p *Evidence) { p.Webhooks[0].Error = "404" },
			subject: Subject{KindWebhook, "ops", ""}, remedy: RemedyTestWebhook,
		},
		"image": {
			spoil: func(p *Evidence) {
				image := &api.Image{Stack: "shop", Id: "sha256:1a"}
				p.Images = []*api.ListedImage{{Image: image, Releases: []uint64{0}}}
			},
			subject: Subject{KindImage, "sha256:1a", "shop"},
		},
		"lost volume": {
			spoil: func(p *Evidence) {
				p.Volumes[0].Problem, p.Volumes[0].Advice = "gone", "`orch volume recover shop/data` brings it back"
			},
			subject: data, remedy: RemedyRecoverVolume,
		},
		"waiting move": {
			spoil: func(p *Evidence) {
				p.Volumes[0].Row.Operation = &api.VolumeOperation{Id: "x", Kind: api.OperationMove, Wait: &api.Wait{}}
			},
			subject: data, remedy: RemedyCancelOperation,
		},
		"failed move": {
			spoil:   func(p *Evidence) { p.Volumes[0].Row.Operation.EndedAt = timestamppb.New(p.Now) },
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
			all := p.Examine()
			require.Len(t, all, 1)
			require.Equal(t, c.subject, all[0].Subject)
			require.Equal(t, c.remedy, all[0].Remedy)
			require.Equal(t, c.see, all[0].See)
		})
	}
}
