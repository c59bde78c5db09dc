// Package traffic judges a version of a service by what has become of its requests. It is the only judge: the watch of
// a rollout, the review of a release and the symptoms of a node all ask it. The package is pure.
//
// A version is bad in two cases:
//
//   - It is worse: it has more of the failures than chance explains (evidence.go). That needs requests to an old one.
//   - It is broken: it fails nearly everything, and nothing shows that the old one did too (broken.go). That needs only
//     a handful of requests, so it works on a quiet site.
//
// A request that hangs, or whose client gives up, may be a long poll. So each rule is applied twice, to errors alone
// and to errors and such stalls together (measure.go). Stalls then only count as far as the old version had fewer, and
// they can't hide errors.
//
// Requests come as a Version, which has a Timeline for each task, which has a Tally for each second. Requests within a
// few seconds of each other form a spell, and a spell of failures is a burst, which counts as one event.
//
// Each caller has its own question:
//
//   - Judge: is the new version bad? A watch asks, and can recheck the answer or roll back (judge.go).
//   - Review: has a release harmed its clients? The answer is permanent, so it needs more evidence (review.go).
//   - Monitor: are clients failing now, whatever the cause? Every node keeps asking, so this needs the most evidence.
//     Only a Monitor remembers anything between calls, and it is not safe for concurrent use (monitor.go).
package traffic
