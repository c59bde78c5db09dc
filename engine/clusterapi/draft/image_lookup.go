package draft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

// This file resolves a tag, such as nginx:1, to a digest. Nodes do the lookup, because they have the credentials and
// mirrors. Of their answers, the first that applies counts:
//  1. A node has a local image, which is in no registry. It has no digest, so the tag stays as it is.
//  2. The registry has named a digest.
//  3. The registry has failed, and chooseWithoutRegistry falls back to a digest that is known already.

const (
	// How long to wait for a node to resolve a tag: a little longer than the node waits for the registry.
	resolveTimeout       = 5 * time.Second
	resolveAlwaysTimeout = 16 * time.Second
	// maxResolvers is the number of nodes that are asked about a tag: an image may have been built on one of them, and
	// not every node has credentials for every registry.
	maxResolvers = 3
)

// answer is a node's answer to the query for a tag.
type answer struct {
	node  string
	image *api.ImageDigest
	err   error
}

func (a answer) isLocal() bool        { return a.image.GetLocal() }
func (a answer) isFromRegistry() bool { return a.image.GetDigest() != "" && a.image.Problem == "" }

// wasNotAsked reports whether askAbout has contacted no node, because the caller may not reach the tag's registry.
func wasNotAsked(answers []answer) bool {
	return len(answers) > 0 && errors.Is(answers[0].err, errUnknownRegistry)
}

// lookupCost says whether nodes may send requests that registries count as pulls.
type lookupCost int

const (
	mayCostPull lookupCost = iota
	freeOnly
)

// lookUp resolves a tag on nodes where its tasks may run. before is its image in the previous release, or "".
func (b *Builder) lookUp(ctx context.Context, t *tag, nodes []*api.Node, before string) (*api.ResolvedImage, error) {
	answers := b.askAbout(ctx, t, nodes, mayCostPull)
	// out is set even with an error. The loop adds notes on the image's health check and VOLUMEs, from the first node
	// that has that very image.
	out, err := choose(t, before, answers)
	for _, a := range answers {
		if a.image == nil {
			continue
		}
		isChosenImage := a.isLocal() || out.Resolved == t.image+"@"+a.image.Digest
		if isChosenImage && out.Declares == nil {
			out.Declares = imageDefaults(t.services, a.image)
		}
	}
	return out, err
}

// askAbout returns what nodes know about a tag. Only the first node asks the registry; the others do if it fails.
func (b *Builder) askAbout(ctx context.Context, t *tag, nodes []*api.Node, cost lookupCost) []answer {
	if !mayAskAbout(ctx, b.View(), t) {
		return []answer{{err: errUnknownRegistry}}
	}
	// If the caller may not deploy the stack, the registry's login is withheld from nodes that don't run it. prefer
	// puts those nodes last.
	login := b.loginFor(ctx, t)
	eligible := resolvers(t, login.prefer(nodes))
	answers := make([]answer, len(eligible))
	var work sync.WaitGroup
	start := func(i int, localOnly bool) {
		credential, withheld := login.credentialFor(eligible[i])
		query := &api.ImageQuery{
			Image: t.image, Pull: t.pull, Stack: t.stack, Credential: credential,
			LocalOnly: localOnly || t.pull == api.PullNever, Unmetered: cost == freeOnly,
		}
		work.Go(func() {
			answers[i] = b.askNode(ctx, eligible[i], query)
			if withheld != nil && answers[i].image.GetProblem() != "" {
				answers[i].image.Problem += "; " + withheld.Error()
			}
		})
	}
	for i := range eligible {
		localOnly := i > 0 // the others only say whether they have a local image with that tag
		start(i, localOnly)
	}
	work.Wait()
	if !slices.ContainsFunc(answers, func(a answer) bool { return a.isLocal() || a.isFromRegistry() }) {
		for i := 1; i < len(eligible); i++ {
			start(i, false)
		}
		work.Wait()
	}
	return answers
}

// resolvers returns the first few nodes on which the first service of a tag may run. The constraints of its other
// services aren't looked at: the tag is resolved once, and all of them get the result.
func resolvers(t *tag, nodes []*api.Node) []*api.Node {
	eligible := filter(nodes, func(n *api.Node) bool { return spec.Fits(t.services[0], n) })
	return eligible[:min(len(eligible), maxResolvers)]
}

func (b *Builder) askNode(ctx context.Context, n *api.Node, q *api.ImageQuery) answer {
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
	return answer{n.Name, a.GetImage(), err}
}

// choose combines the nodes' answers: the registry's digest, unless the image exists only on a node.
func choose(t *tag, before string, answers []answer) (*api.ResolvedImage, error) {
	out := &api.ResolvedImage{Image: t.image, Resolved: t.image}
	hadDigest := before != "" && before != t.image
	if slices.ContainsFunc(answers, answer.isLocal) {
		if t.isRefreshed {
			out.Note = fmt.Sprintf("image %s: nodes have a local image with this tag, so --refresh can't update it; "+
				"replace it there, and run `orch service restart %s/%s`", t.image, t.stack, serviceOf(t.services[0]))
		}
		return out, nil // without a digest: only on nodes
	}
	if i := slices.IndexFunc(answers, answer.isFromRegistry); i >= 0 {
		a := answers[i]
		out.Resolved = t.image + "@" + a.image.Digest
		if hadDigest && before != out.Resolved {
			out.Previous = before
		}
		if a.image.Metered != "" {
			out.Note = fmt.Sprintf("image %s: node %s resolved the tag through Docker, which registries count as a "+
				"pull, because its own request failed: %s", t.image, a.node, a.image.Metered)
		}
		return out, nil
	}
	return chooseWithoutRegistry(t, before, answers)
}

// chooseWithoutRegistry falls back to the digest of the previous release, or else to that of a node's own image. With
// --refresh or the pull policy "always", it returns an error as well.
func chooseWithoutRegistry(t *tag, before string, answers []answer) (*api.ResolvedImage, error) {
	out := &api.ResolvedImage{Image: t.image, Resolved: t.image}
	hadDigest := before != "" && before != t.image
	failure := fmt.Sprintf("cannot resolve image %s (%s)", t.image, describeProblems(answers))
	cached := slices.IndexFunc(answers, func(a answer) bool { return a.image.GetDigest() != "" })
	switch {
	case wasNotAsked(answers):
		// Only the plan of a caller who may not deploy gets here. It shows the plain tag, and is never committed.
		out.Note = failure
		return out, nil
	case t.isRefreshed:
		return out, errors.New(failure + ". Nothing was changed, because --refresh needs the registry: try again later")
	case hadDigest:
		out.Resolved = before
		out.Note = failure + ": the image of the previous release is kept"
	case cached >= 0:
		out.Resolved = t.image + "@" + answers[cached].image.Digest
		out.Note = fmt.Sprintf("%s: the image that node %s has is used", failure, answers[cached].node)
	default:
		out.Note = failure + ": each node uses the image that it has, or pulls it; " +
			"`orch service restart` resolves it again"
	}
	// pull = "always" must not deploy an image that may be stale. The exception is a service without a digest while no
	// node is up to ask. It keeps the plain tag, and its tasks pull that when they start.
	if t.pull == api.PullAlways && (len(answers) > 0 || hadDigest) {
		return out, fmt.Errorf(`%s. Nothing was changed, because service %s has pull = "always": try again later, `+
			`or set pull = "missing" to use the image that the cluster has`, failure, t.services[0].Name)
	}
	return out, nil
}

// describeProblems returns why nodes could not resolve a tag. It lists every query that has failed, and each problem
// that nodes have reported only once.
func describeProblems(answers []answer) string {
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
