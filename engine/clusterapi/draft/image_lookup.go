package draft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

// Nodes resolve a tag, such as nginx:1, to a digest, because they have the credentials and mirrors.

const (
	// How long to wait for a node to resolve a tag: a little longer than the node waits for the registry.
	resolveTimeout       = 5 * time.Second
	resolveAlwaysTimeout = 16 * time.Second
	// maxResolvers is the number of nodes that are asked about a tag: an image may have been built on one of them, and
	// not every node has credentials for every registry.
	maxResolvers = 3
)

// imageAnswer is a node's answer to the query for a tag.
type imageAnswer struct {
	node  string
	image *api.ImageDigest
	err   error
}

func (a imageAnswer) isLocal() bool        { return a.image.GetLocal() }
func (a imageAnswer) isBusy() bool         { return a.image.GetBusy() }
func (a imageAnswer) isFromRegistry() bool { return a.image.GetDigest() != "" && a.image.Problem == "" }

// wasNotAsked reports whether askForDigest has contacted no node, because the caller may not reach the tag's registry.
func wasNotAsked(answers []imageAnswer) bool {
	return len(answers) > 0 && errors.Is(answers[0].err, errUnknownRegistry)
}

// lookupCost says whether nodes may send requests that registries count as pulls.
type lookupCost int

const (
	mayCostPull lookupCost = iota
	freeOnly
)

// askForDigest returns what nodes know about a tag. Only the first node asks the registry; the others do if it fails.
func (b *Builder) askForDigest(ctx context.Context, use *imageUse, nodes []*api.Node, cost lookupCost) []imageAnswer {
	if !mayAskAbout(ctx, b.View(), use) {
		return []imageAnswer{{err: errUnknownRegistry}}
	}
	login := b.loginFor(ctx, use)
	nodes = nodesToAsk(use, login.sortNodes(nodes))
	// The nodes that don't contact the registry only say whether they have a local image with that tag.
	ask := func(asked, contactingRegistry []*api.Node) []imageAnswer {
		return mapInParallel(asked, func(n *api.Node) imageAnswer {
			credential, loginErr := login.credentialFor(n)
			answer := b.askNode(ctx, n, &api.ImageQuery{
				Image: use.image, Pull: use.pull, Stack: use.stack, Credential: credential, Unmetered: cost == freeOnly,
				LocalOnly: !slices.Contains(contactingRegistry, n) || use.pull == api.PullNever,
			})
			if loginErr != nil && answer.image.GetProblem() != "" {
				answer.image.Problem += "; " + loginErr.Error()
			}
			return answer
		})
	}
	if len(nodes) == 0 {
		return nil
	}
	first, others := nodes[:1], nodes[1:]
	answers := ask(nodes, first)
	if slices.ContainsFunc(answers, func(a imageAnswer) bool { return a.isLocal() || a.isFromRegistry() }) {
		return answers
	}
	return append(answers[:1], ask(others, others)...)
}

// nodesToAsk returns the first few nodes on which the first service of a tag may run. The constraints of its other
// services aren't looked at: the tag is resolved once, and all of them get the result.
func nodesToAsk(use *imageUse, nodes []*api.Node) []*api.Node {
	eligible := filter(nodes, func(n *api.Node) bool { return spec.Fits(use.programs[0], n) })
	if use.asksAllNodes {
		return eligible
	}
	return eligible[:min(len(eligible), maxResolvers)]
}

func (b *Builder) askNode(ctx context.Context, n *api.Node, q *api.ImageQuery) imageAnswer {
	b.awaitSession(ctx, n)
	timeout := resolveTimeout
	if q.Pull == api.PullAlways && !q.LocalOnly {
		timeout = resolveAlwaysTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a, err := b.Nodes.Ask(ctx, n.Id, &api.Ask{What: &api.Ask_Image{Image: q}})
	if err == nil && a.Image == nil {
		err = errors.New("node " + n.Name + " did not answer")
	}
	return imageAnswer{n.Name, a.GetImage(), err}
}

// describeProblems returns why nodes could not resolve a tag. It lists every query that has failed, and each problem
// that nodes have reported only once.
func describeProblems(answers []imageAnswer) string {
	if len(answers) == 0 {
		return "no node with Docker that it may run on is up"
	}
	var all []string
	seen := map[string]bool{}
	for _, a := range answers {
		problem := a.image.GetProblem()
		if a.err != nil {
			all = append(all, a.err.Error())
		} else if !seen[problem] {
			all = append(all, fmt.Sprintf("node %s: %s", a.node, problem))
			seen[problem] = true
		}
	}
	return strings.Join(all, "; ")
}
