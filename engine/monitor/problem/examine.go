package problem

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// Examine returns all problems, those of the cluster first.
func (p *Evidence) Examine() (all []Finding) {
	add := func(f Finding) { all = append(all, f) }
	if p.Info.Leader == "" {
		add(NoLeader(p.Info))
	}
	p.examineCommits(add)
	for _, e := range p.Info.Engines {
		if e.Damage != "" {
			add(p.damagedEngine(e))
		} else if e.State == api.EngineUnreachable {
			advice := restartAdvice
			if p.Info.Autolock {
				advice += "; on that host, run `orch cluster unlock` if it has restarted"
			}
			node := subject(KindNode, e.Name)
			add(node.finding(CodeEngineUnreachable, "it can't be reached", advice).called("engine " + e.Name).
				causedBy(node))
		}
	}
	for _, n := range p.Nodes {
		p.node(n, add)
	}
	p.networks(add)
	versions := map[string][]string{}
	for _, n := range p.Nodes {
		if v := n.Facts.GetVersion(); v != "" {
			versions[v] = append(versions[v], n.Name)
		}
	}
	if len(versions) > 1 {
		text := ""
		for _, v := range slices.Sorted(maps.Keys(versions)) {
			text += fmt.Sprintf("; %s on %s", v, strings.Join(versions[v], ", "))
		}
		add(subject(KindCluster, "").finding(CodeMixedVersions, "they run different versions of orch: "+text[2:],
			"run `orch upgrade`").called("nodes").plannedIf(true))
	}
	p.examineVolumes(add)
	p.examineBackups(add)
	p.examineImages(add)
	for _, s := range p.Stacks {
		isPlanned := p.awaitsReboot(s) // the stack's other services may need the one that is stopped
		p.examineStack(s, func(f Finding) {
			// What a node's outage causes is only as planned as that outage, which may be another node's.
			if isPlanned && f.cause.Kind != KindNode {
				f.Planned = true
			}
			add(f)
		})
	}
	p.examineForwardAuth(add)
	for _, r := range p.Routes {
		if c := r.Certificate; c.GetState() == api.CertificateFailing {
			add(subject(KindRoute, r.Host).finding(CodeCertificateNotRenewed,
				"its certificate can't be renewed: "+c.Reason, "run `orch route check "+r.Host+"`").
				withRemedy(RemedyRetryRoute))
		}
	}
	for _, h := range p.Webhooks {
		if h.Error != "" {
			add(subject(KindWebhook, h.Name).finding(CodeWebhookFailing, h.Error, "run `orch webhook test "+h.Name+"`").
				withRemedy(RemedyTestWebhook))
		}
	}
	return fold(all)
}

// NoLeader returns the finding about a cluster that has no leader.
func NoLeader(info *api.InfoResponse) Finding {
	problem := "it has no leader: " + cmp.Or(info.Reason, "the reason isn't known")
	advice := "start the engines that are down; only if they are lost for good, see `orch cluster recover --help`"
	return subject(KindCluster, "").finding(CodeNoLeader, problem, advice).criticalIf(true)
}
