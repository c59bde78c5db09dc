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
// Judge compares two versions. A Monitor follows a service over time, and finds when its clients fail (monitor.go).
package traffic
