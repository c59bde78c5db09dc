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
	api.RiskEmptyData, api.RiskLockout, api.RiskNoCertificate, api.RiskNoSnapshot, api.RiskOldImage,
	api.RiskOtherProject, api.RiskOtherEnv, api.RiskSecondStack,
}

// recordsDroppedFiles is the command set since which a release can have DropsFiles.
const recordsDroppedFiles = 15

// Accept tells a draft's rollouts about the risks that its operator takes.
func (d *Draft) Accept(v state.View, accepted []string) {
	if slices.Contains(accepted, api.RiskNoSnapshot) {
		d.Release.Snapshots = nil
	}
	canRecord := v.Cluster().GetVersion() >= recordsDroppedFiles
	d.Release.DropsFiles = canRecord && slices.Contains(accepted, api.RiskEmptyData)
}

// Risks returns the harms that a draft may do, except for the accepted ones. detached is the data that its services
// would no longer have.
func (d *Draft) Risks(v state.View, detached []*api.DetachedData, accepted []string) []*api.Risk {
	all := d.ownRisks(v)
	for _, text := range d.Lockouts {
		all = append(all, &api.Risk{Name: api.RiskLockout, Text: text})
	}
	return withoutAccepted(append(all, emptyDataRisks(detached)...), accepted)
}

// ownRisks returns the risks that a preview shows neither as a lockout nor as detached data.
func (d *Draft) ownRisks(v state.View) []*api.Risk {
	return slices.Concat(d.checkoutRisks(v), d.risks, d.oldImageRisks())
}

func (d *Draft) addRisk(name, text string) {
	if !slices.ContainsFunc(d.risks, func(r *api.Risk) bool { return r.Text == text }) {
		d.risks = append(d.risks, &api.Risk{Name: name, Text: text})
	}
}

// WarnOfRisks adds those risks to the warnings of a preview that it doesn't show otherwise.
func (d *Draft) WarnOfRisks(v state.View) {
	for _, r := range d.ownRisks(v) {
		d.warnf("warning: %s To go ahead anyway, use --accept %s.", r.Text, r.Name)
	}
}

func emptyDataRisks(detached []*api.DetachedData) (all []*api.Risk) {
	for _, data := range EmptyStarts(detached) {
		all = append(all, &api.Risk{Name: api.RiskEmptyData, Text: describeEmptyStart(data)})
	}
	return all
}

func withoutAccepted(risks []*api.Risk, accepted []string) []*api.Risk {
	return filter(risks, func(r *api.Risk) bool { return !slices.Contains(accepted, r.Name) })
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
func AcceptFlag(risks []*api.Risk) string { return "--accept " + strings.Join(NamesOf(risks), ",") }

// NamesOf returns the names of some risks, each once.
func NamesOf(risks []*api.Risk) (names []string) {
	for _, r := range risks {
		names = appendNew(names, r.Name)
	}
	return names
}

// CheckRotation refuses a secret's new value if one of the stacks that are about to get it has a risk that isn't
// accepted, or needs an absent node.
func (b *Builder) CheckRotation(ctx context.Context, stacks []string, value *api.SecretValue, accepted []string) error {
	for _, stack := range stacks {
		v := b.View()
		running := Running(v, stack)
		if !hasAbsentNode(v, running) && !hasOfficialDatabase(running) && !hasWrittenFiles(v, running) {
			continue
		}
		d, err := b.Rotate(ctx, stack, value)
		if err != nil {
			return err
		}
		if err := RefuseRisks(d.Risks(v, d.DetachedFiles(v), accepted)); err != nil {
			return err
		}
		if err := b.CheckPresence(ctx, d); err != nil {
			return err
		}
	}
	return nil
}
