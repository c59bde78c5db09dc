package compose

import (
	"net/url"
	"slices"
	"strings"
)

// orch fills in a secret without its trailing newlines, whereas Compose passes a value as it is. So the playbook has
// them after each use of the secret. A secret that is deployed without them never gets them unasked, not even with new
// tasks, because a database may have been initialized with it.

// newlinesLabel is the label of services that has those newlines by the secrets' names, as the query of a URL. A
// project may set it to names alone, to ask for the newlines.
const newlinesLabel = "orch-newlines"

// keepNewlines decides which secrets are followed by their trailing newlines.
func (im *importer) keepNewlines() {
	t, labels := &im.options.Target, ""
	for _, s := range t.Stack.GetServices() {
		labels += s.Labels[newlinesLabel] + "&"
	}
	for _, s := range im.services {
		if i := slices.IndexFunc(s.labels, func(p pair) bool { return p.name == newlinesLabel }); i >= 0 {
			labels += im.valueOf(labelValue(s.labels[i])) + "&"
		}
	}
	asked, _ := url.ParseQuery(labels) // an invalid part names no secret
	trimmed := map[string][]string{}   // names by value, so that a new client of that database gets the same password
	for _, s := range im.secrets.all {
		mayBeDeployed := t.declares(s.name, s.external) || t.Former(s.name, s.origin) != "" ||
			t.Stack == nil && len(t.Volumes) > 0 && len(strings.Fields(s.value)) == 1 || // a removed stack's password
			im.project.Swarm && im.options.Deploy // flags have no target
		if mayBeDeployed && !asked.Has(s.name) {
			trimmed[s.value] = append(trimmed[s.value], s.name)
		}
	}
	kept := url.Values{}
	for i, u := range im.vars.uses {
		s := u.v.secret
		if s == nil || u.isSplit {
			continue
		}
		newlines := s.value[len(strings.TrimRight(s.value, "\r\n")):]
		if !s.known { // it keeps its value
			newlines = asked.Get(s.name)
		}
		if names := trimmed[s.value]; newlines != "" && names != nil && !asked.Has(s.name) {
			im.notes = append(im.notes, Note{Place: s.at, Text: "tasks get " + s.name + " without its trailing " +
				"newline, because stored data may depend on that value: to pass it unchanged, as SSH keys require, " +
				"give a service the label " + newlinesLabel + "=" + strings.Join(names, "&")})
		} else if newlines != "" {
			im.vars.uses[i].newlines, kept[s.name] = newlines, []string{newlines}
		}
	}
	for _, s := range im.services {
		if len(kept) > 0 && im.options.Deploy && s.host == "" {
			s.setLabel(newlinesLabel, kept.Encode())
		}
	}
}
