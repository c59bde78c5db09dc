package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// examine returns all problems, those of the cluster first.
func (p *clusterStatus) examine() (all []Finding) {
	add := func(f Finding) { all = append(all, f) }
	cluster := subject(KindCluster, "")
	if p.info.Leader == "" {
		examineOwnAddress(p.info.NodeId, add)
		add(cluster.finding("it has no leader: "+cmp.Or(p.info.Reason, "the reason isn't known"),
			"start the engines that are down; only if they are lost for good, see `orch cluster recover --help`"))
	}
	p.examineCommits(add)
	for _, e := range p.info.Engines {
		if e.Damage != "" {
			add(p.damagedEngine(e))
		} else if e.State == api.EngineUnreachable {
			advice := "on its host, run `systemctl status orch`"
			if p.info.Autolock {
				advice += ", and `orch cluster unlock` if it has restarted"
			}
			add(subject(KindNode, e.Name).finding("it can't be reached", advice).called("engine " + e.Name))
		}
	}
	for _, n := range p.nodes {
		p.node(n, add)
	}
	p.networks(add)
	versions := map[string][]string{}
	for _, n := range p.nodes {
		if v := n.Facts.GetVersion(); v != "" {
			versions[v] = append(versions[v], n.Name)
		}
	}
	if len(versions) > 1 {
		text := ""
		for _, v := range slices.Sorted(maps.Keys(versions)) {
			text += fmt.Sprintf("; %s on %s", v, strings.Join(versions[v], ", "))
		}
		add(cluster.finding("they run different versions of orch: "+text[2:], "`orch upgrade`").called("nodes"))
	}
	p.examineVolumes(add)
	p.examineBackups(add)
	p.examineImages(add)
	for _, s := range p.stacks {
		p.examineStack(s, add)
	}
	for _, r := range p.routes {
		if c := r.Certificate; c.GetState() == api.CertificateFailing {
			add(subject(KindRoute, r.Host).finding("its certificate can't be renewed: "+c.Reason,
				"`orch route check "+r.Host+"`").withRemedy(RemedyRetryRoute))
		}
	}
	for _, h := range p.webhooks {
		if h.Error != "" {
			add(subject(KindWebhook, h.Name).finding(h.Error, "`orch webhook test "+h.Name+"`").
				withRemedy(RemedyTestWebhook))
		}
	}
	return all
}
