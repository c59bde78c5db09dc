package release

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// Expire returns the commands that remove the stacks whose ttl has passed, and later the secrets that operators have
// created for them. It also returns the next deadline or the zero time.
func Expire(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	schedule := func(deadline time.Time, c *api.Command) {
		if !now.Before(deadline) {
			commands = append(commands, c)
		} else {
			wake = span.Earlier(wake, deadline)
		}
	}
	for _, st := range v.Stacks() {
		if st.ExpiresAt != nil && !st.Removed {
			// Apply refuses the command if the stack has got another release meanwhile.
			expire := &api.ExpireStack{Name: st.Name, Release: st.Release}
			schedule(st.ExpiresAt.AsTime(), &api.Command{Kind: &api.Command_ExpireStack{ExpireStack: expire}})
		}
	}
	for _, s := range v.Secrets() {
		// A secret has one row for each of its values, but needs only one command.
		if s.ExpiresAt != nil && s.Current {
			remove := &api.RemoveSecret{Id: state.SecretID(s.Stack, s.Name), Expired: true}
			schedule(s.ExpiresAt.AsTime(), &api.Command{Kind: &api.Command_RemoveSecret{RemoveSecret: remove}})
		}
	}
	return commands, wake
}
