package compose

import (
	"net/url"
	"slices"
	"strings"
)

// orch fills in a secret without its trailing newlines, whereas Compose passes a value as it is. So the playbook has
// them after each use of the secret.

// newlinesLabel is the label of services that has those newlines by the secrets' names, as the query of a URL. A
// deployment that lacks a secret's value takes them from there.
const newlinesLabel = "orch-newlines"

// keepNewlines lets the trailing newlines of secrets follow their uses, and records them in newlinesLabel.
func (im *importer) keepNewlines() {
	recorded := im.recordedNewlines()
	added := url.Values{}
	for i, u := range im.vars.uses {
		if u.v.secret == nil || u.isSplit {
			continue
		}
		if newlines := im.steps.trailingNewlines(u.v.secret, recorded); newlines != "" {
			im.vars.uses[i].newlines = newlines
			added.Set(u.v.secret.name, newlines)
		}
	}
	if len(added) == 0 || !im.options.Deploy {
		return
	}
	for _, s := range im.services {
		if !s.isSidecar() {
			s.setLabel(newlinesLabel, added.Encode())
		}
	}
}

// recordedNewlines merges the newlinesLabel of the deployed services and of the project's.
func (im *importer) recordedNewlines() url.Values {
	var labels []string
	for _, s := range im.options.Target.Stack.GetServices() {
		labels = append(labels, s.Labels[newlinesLabel])
	}
	for _, s := range im.services {
		if i := slices.IndexFunc(s.labels, func(p pair) bool { return p.name == newlinesLabel }); i >= 0 {
			labels = append(labels, im.valueOf(valueOrEmpty(s.labels[i])))
		}
	}
	recorded, _ := url.ParseQuery(strings.Join(labels, "&")) // an invalid part names no secret
	return recorded
}

// trailingNewlines returns the newlines at the end of a secret's value.
func (im *importer) trailingNewlines(s *secret, recorded url.Values) string {
	if !s.known { // it keeps the value that the cluster has
		return recorded.Get(s.name)
	}
	return s.value[len(strings.TrimRight(s.value, "\r\n")):]
}
