package draft

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// RiskNames are the risks that a request can accept.
var RiskNames = []string{
	api.RiskEmptyData, api.RiskLockout, api.RiskNoSnapshot, api.RiskOldImage, api.RiskOtherProject, api.RiskOtherEnv,
	api.RiskSecondStack,
}

// Risks returns the harms that a draft may do, except for the accepted ones. detached is the data that its services
// would no longer have.
func (d *Draft) Risks(v state.View, detached []*api.DetachedData, accepted []string) []*api.Risk {
	all := slices.Concat(d.checkoutRisks(v), d.dataRisks, d.oldImageRisks())
	for _, text := range d.Lockouts {
		all = append(all, &api.Risk{Name: api.RiskLockout, Text: text})
	}
	for _, data := range EmptyStarts(detached) {
		all = append(all, &api.Risk{Name: api.RiskEmptyData, Text: describeEmptyStart(data)})
	}
	return filter(all, func(r *api.Risk) bool { return !slices.Contains(accepted, r.Name) })
}

func describeEmptyStart(data *api.DetachedData) string {
	text := data.Text
	if data.Origin != "" {
		text += " (" + data.Origin + ")"
	}
	return strings.TrimSpace(text + ". " + data.Advice)
}

// RefuseRisks returns the refusal of a release with risks that aren't accepted, or nil if there are none.
func RefuseRisks(risks []*api.Risk) error {
	if len(risks) == 0 {
		return nil
	}
	var text strings.Builder
	for _, r := range risks {
		fmt.Fprintf(&text, "  %s\n", r.Text)
	}
	return refusal(Blocked, fmt.Errorf("nothing was changed:\n%sTo go ahead anyway, use %s", &text, AcceptFlag(risks)))
}

// AcceptFlag returns the flag that accepts some risks.
func AcceptFlag(risks []*api.Risk) string {
	var names []string
	for _, r := range risks {
		names = appendNew(names, r.Name)
	}
	return "--accept " + strings.Join(names, ",")
}

// CheckRotation refuses a secret's new value if one of the stacks that are about to get it has a risk that isn't
// accepted, or needs an absent node.
func (b *Builder) CheckRotation(ctx context.Context, stacks []string, value *api.SecretValue, accepted []string) error {
	for _, stack := range stacks {
		running := Running(b.View(), stack)
		if !hasAbsentNode(b.View(), running) && !hasOfficialDatabase(running) {
			continue
		}
		d, err := b.Rotate(ctx, stack, value)
		if err != nil {
			return err
		}
		if err := RefuseRisks(d.Risks(b.View(), nil, accepted)); err != nil {
			return err
		}
		if err := b.CheckPresence(ctx, d); err != nil {
			return err
		}
	}
	return nil
}
