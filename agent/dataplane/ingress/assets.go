package ingress

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"orch/engine/api"
)

// During an update, a page may come from one version, and its script be asked of another, which lacks that file. So if
// a task answers a request for an asset with status 404, the other versions are asked. This file is that search, for
// HTTP/1 and HTTP/2 alike.

// maxSearchAttempts is how many further tasks may get a request for an asset.
const maxSearchAttempts = 3

// searchAfterSwitch is for how long any path is searched for once a single version has all requests.
const searchAfterSwitch = 10 * time.Second

// assetRequest is a request's part in the search. The zero value is a request for something else.
type assetRequest struct {
	stage  assetStage
	client string // address, for the limit on searches that find nothing
}

type assetStage uint8

const (
	notSearching   assetStage = iota // the request is for no asset, or the response that it gets has been chosen
	firstAttempt                     // it is forwarded like any other, but status 404 starts a search
	searching                        // other versions are being asked
	foundElsewhere                   // the client gets the response of another version
)

// withholds reports whether a response must not reach the client yet, as the search may replace it.
func (a assetRequest) withholds(status int) bool {
	return a.stage == searching || (a.stage == firstAttempt && status == http.StatusNotFound)
}

// assetRequestOf returns the part of a request, whose target is still as the client has sent it.
func (r *route) assetRequestOf(q *incoming) assetRequest {
	if !r.mayBeAsset(q.target) {
		return assetRequest{}
	}
	onlyReads := string(q.method) == http.MethodGet || string(q.method) == http.MethodHead
	if !onlyReads || !q.isBare {
		return assetRequest{}
	}
	return assetRequest{stage: firstAttempt, client: r.from.address}
}

// mayBeAsset reports whether another version may have a file that one lacks. Unless the rule names the path of its
// assets, any file may.
func (r *route) mayBeAsset(target []byte) bool {
	if r.rule != nil && r.rule.Assets != "" {
		return r.rule.IsAsset(target)
	}
	return r.backend.hasVersions.Load()
}

// searchAttempt is a request for an asset that has a response.
type searchAttempt interface {
	// send is as in attempt.
	send(context.Context, *api.Target) (status int, err error)
	// setAside takes the latest response from the request, so that it can be sent again.
	setAside() withheldResponse
}

// withheldResponse is a response of which the client has seen nothing. One of its methods must be called.
type withheldResponse interface {
	// restore makes it the request's response again.
	restore()
	// discard ends it.
	discard()
}

// uncounted is the backend in the accounts of a search. It has neither counters nor a ledger.
var uncounted backend

// searchAsset asks the other versions for an asset that the reserved target lacks. It returns the target whose response
// the client gets, which stays reserved. That is the same one unless another has the asset, so a version that fails
// never makes an error out of a 404. As in forward, an error isn't a task's.
//
// The request has been counted for the first target. Counting it again would credit a version with requests that
// aren't its share.
func (b *backend) searchAsset(
	ctx context.Context, a searchAttempt, asset *assetRequest, lacking *api.Target, counted *account,
) (*api.Target, error) {
	if !b.hasOtherVersion(lacking.Version) || !b.vainSearches.allows(asset.client) {
		asset.stage = notSearching
		return lacking, nil
	}
	notFound := a.setAside()
	asset.stage = searching
	found, err := b.askOtherVersions(ctx, a, &search{lackingVersions: []string{lacking.Version}})
	if found == nil && err == nil {
		b.vainSearches.add(asset.client)
		asset.stage = notSearching
		notFound.restore()
		return lacking, nil
	}
	notFound.discard()
	b.release(lacking)
	if err != nil {
		return nil, err
	}
	asset.stage = foundElsewhere
	*counted = account{backend: &uncounted} // or the first target would be blamed if this response broke off
	return found, nil
}

// search is what the attempts for one asset have shown.
type search struct {
	lackingVersions []string
	failedTasks     []string
}

// askOtherVersions returns the reserved target that has responded with the asset, or nil.
func (b *backend) askOtherVersions(ctx context.Context, a searchAttempt, s *search) (*api.Target, error) {
	for range maxSearchAttempts {
		target := b.pickForSearch(s)
		if target == nil {
			break
		}
		status, err := a.send(ctx, target)
		if err != nil {
			b.release(target)
			if _, isTasksFault := errors.AsType[*failure](err); !isTasksFault {
				return nil, err
			}
			s.failedTasks = append(s.failedTasks, target.TaskId) // a draining task may have just stopped
			continue
		}
		if hasAsset(status) {
			return target, nil
		}
		a.setAside().discard()
		b.release(target)
		if status >= http.StatusInternalServerError {
			s.failedTasks = append(s.failedTasks, target.TaskId)
		} else {
			s.lackingVersions = append(s.lackingVersions, target.Version)
		}
	}
	return nil, nil
}

// hasAsset reports whether a response with this status shows that the task has the file.
func hasAsset(status int) bool {
	failsCondition := status == http.StatusPreconditionFailed || status == http.StatusRequestedRangeNotSatisfiable
	return status < http.StatusBadRequest || failsCondition
}

// hasOtherVersion reports whether a search would have any task to ask.
func (b *backend) hasOtherVersion(version string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.searchesEnd.IsZero() && time.Now().After(b.searchesEnd) {
		return false
	}
	return slices.ContainsFunc(b.assetTargets, func(t *api.Target) bool { return t.Version != version })
}

// pickForSearch reserves a target that may have the asset, or returns nil. It takes no turn, and ignores the shares of
// the traffic: a version may have served pages until a moment ago, or already serve them through another node.
func (b *backend) pickForSearch(s *search) (best *api.Target) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := rand.IntN(len(b.assetTargets) + 1) // IntN would panic for 0
	for i := range b.assetTargets {
		t := b.assetTargets[(first+i)%len(b.assetTargets)]
		if slices.Contains(s.lackingVersions, t.Version) || slices.Contains(s.failedTasks, t.TaskId) {
			continue
		}
		if best == nil || b.isBetter(t, best, best.Fresh) {
			best = t
		}
	}
	if best != nil {
		b.counts[best.TaskId]++
	}
	return best
}

// setAssetTargets decides whom a route's searches may ask, and until when; b.mu is held.
func (b *backend) setAssetTargets(r *api.Route) {
	isSwitched := false
	if r.Rule.GetAssets() != "" {
		b.assetTargets = slices.Concat(r.Targets, r.DrainingTargets)
	} else {
		b.assetTargets, isSwitched = targetsWithClients(r, b.assetTargets)
	}
	b.hasVersions.Store(hasSeveralVersions(b.assetTargets))
	// Old tasks may stand by for hours, and mustn't serve every page that the new version has removed meanwhile.
	if !isSwitched || !b.hasVersions.Load() {
		b.searchesEnd = time.Time{}
	} else if b.searchesEnd.IsZero() {
		b.searchesEnd = time.Now().Add(searchAfterSwitch)
	}
}

// targetsWithClients returns the targets of a route that get clients now, or got them earlier and still run.
// Any path may be searched for, so a version that has had no clients must not give its pages away. isSwitched says that
// a single version gets them now.
func targetsWithClients(r *api.Route, earlier []*api.Target) (all []*api.Target, isSwitched bool) {
	hadClients := map[string]bool{}
	for _, t := range earlier {
		hadClients[t.Version] = true
	}
	var serving []*api.Target
	for _, t := range r.Targets {
		isWithheld := r.Steered && r.NewPercent == 0 && t.Fresh
		isStandingBy := r.Steered && r.NewPercent == 100 && !t.Fresh
		if !isWithheld && !isStandingBy {
			serving = append(serving, t)
		}
		if !isWithheld || hadClients[t.Version] {
			all = append(all, t)
		}
	}
	for _, t := range r.DrainingTargets {
		if hadClients[t.Version] {
			all = append(all, t)
		}
	}
	return all, !hasSeveralVersions(serving)
}

func hasSeveralVersions(targets []*api.Target) bool {
	return slices.ContainsFunc(targets, func(t *api.Target) bool { return t.Version != targets[0].Version })
}
