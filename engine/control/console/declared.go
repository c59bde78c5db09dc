package console

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Declared returns the specification with which a console of a service starts: the one in a release, or for release 0,
// the last one that has worked, or else the newest. svc may be nil.
func Declared(v state.View, svc *api.Service, release uint64) (*api.ServiceSpec, error) {
	if release == 0 {
		return cmp.Or(svc.GetStableSpec(), svc.GetSpec()), nil
	}
	stack := v.Release(svc.GetStack(), release).GetSpec()
	s := proto.CloneOf(spec.Find(stack.GetServices(), svc.GetName()))
	if s == nil {
		return nil, fmt.Errorf("there is no release %d with service %s: `orch stack releases %s` lists the kept ones",
			release, svc.GetId(), svc.GetStack())
	}
	// svc isn't nil here, or no service would have been found.
	running := v.Release(svc.Stack, svc.Release).GetSpec().GetSecrets()
	// The old release may have used a secret of the cluster, for which the stack has its own by now. Like a rollback, a
	// console then gets the stack's value. If that value was removed while the running release uses it, the digest
	// becomes empty, and checkAvailable refuses the console.
	for _, ref := range s.Task.Secrets {
		isOwn := v.HasOwnSecret(svc.Stack, ref.Name) || spec.Find(running, ref.Name).GetOwn()
		if isOwn && spec.IsClusterSecret(spec.Find(stack.Secrets, ref.Name)) {
			ref.Digest = v.CurrentSecret(svc.Stack, ref.Name).GetDigest()
		}
	}
	return s, nil
}

// checkAvailable returns an error if a task needs an image, a secret or a network that it can no longer have.
func checkAvailable(v state.View, stack string, s *api.ServiceSpec) error {
	task := s.Task
	if v.LacksImage(stack, task) {
		return fmt.Errorf("its image was pruned: `orch image ls %s` shows which releases still have theirs", stack)
	}
	for _, ref := range task.Secrets {
		isKept := func(owner string) bool { return v.Secret(state.SecretID(owner, ref.Name)+"@"+ref.Digest) != nil }
		// The owner "" is the cluster.
		if !isKept(stack) && !isKept("") {
			return fmt.Errorf("its value of secret %q was removed", ref.Name)
		}
	}
	for _, name := range task.Networks {
		if !spec.IsInOtherStack(name) {
			continue
		}
		if why := v.JoinProblem(&api.NetworkSpec{Name: name, ComposeName: s.NetworkNames[name]}); why != "" {
			return fmt.Errorf("network %q can't be joined: %s", name, why)
		}
	}
	return nil
}
