package draft

import (
	"context"

	"orch/engine/api"
	"orch/engine/spec"
)

// complete validates a draft's spec and fills in what only the cluster knows.
func (b *Builder) complete(ctx context.Context, d *Draft) (*Draft, error) {
	stack := d.Release.Spec
	v := b.View()
	if err := d.settleTTL(v); err != nil {
		return nil, err
	}
	d.carryImageVolumes(v)
	spec.Normalize(stack)
	if err := spec.Validate(stack); err != nil {
		return nil, refusal(Invalid, err)
	}
	if err := d.admit(ctx, v); err != nil {
		return nil, err
	}
	d.settleOwnSecrets(v)
	if err := d.resolveVolumes(v); err != nil {
		return nil, err
	}
	if d.bundle != nil {
		if err := d.keepMissingFiles(v); err != nil {
			return nil, err
		}
	}
	isTeamContent := false
	if b.Admit != nil {
		holder, err := b.Admit(ctx, v, stack)
		if err != nil {
			return nil, err
		}
		if d.newContent && holder != "" { // a field or a secret's value can name a URL, just as a playbook can
			d.Release.ConfinedTo, isTeamContent = holder, true
		}
	}
	if err := plausibleSize(v, stack); err != nil {
		return nil, err
	}
	if d.bundle != nil {
		if err := d.fillBuilds(v); err != nil {
			return nil, err
		}
	} else if err := checkPruned(v, stack); err != nil {
		return nil, err
	}
	if err := CheckClaims(ctx, v, stack, d.KeepStopped); err != nil {
		return nil, err
	}
	if err := d.checkData(v); err != nil {
		return nil, err
	}
	if err := externalObjects(v, stack); err != nil {
		return nil, err
	}
	if err := networksJoin(v, stack); err != nil {
		return nil, err
	}
	if err := d.references(v); err != nil {
		return nil, err
	}
	if d.bundle != nil && !d.blind {
		decrypted, err := b.decrypt(stack, d.bundle)
		if err != nil {
			return nil, err
		}
		d.given = append(decrypted, d.given...)
	}
	if err := b.secrets(v, d); err != nil {
		return nil, err
	}
	st := v.Stack(stack.Name)
	d.Base = st.GetRelease()
	d.revive = st.GetStopped() && !d.KeepStopped || st.GetRemoved()
	var old *api.StackSpec
	if st != nil && !st.Removed {
		old = Effective(v, st)
		keepGenerations(v, stack)
	}
	for _, svc := range stack.Services {
		d.hashProjectFiles(v, old, svc, false)
	}
	if isTeamContent && !d.blind {
		if err := b.checkNotify(v, old, d); err != nil {
			return nil, err
		}
	}
	if d.newContent {
		if err := b.checkLimits(v, old, d); err != nil {
			return nil, err
		}
		d.Warnings = append(d.Warnings, cpuWarnings(v.Nodes(), spec.Programs(stack))...)
	}
	d.Warnings = append(d.Warnings, exposureHints(old, stack)...)
	d.Warnings = append(d.Warnings, cookieWarnings(v, stack)...)
	d.Warnings = append(d.Warnings, authLoopWarnings(v, stack)...)
	d.Warnings = append(d.Warnings, rolePortWarnings(v, stack)...)
	if d.pins != nil {
		if err := b.resolve(ctx, old, d); err != nil {
			return nil, err
		}
		if err := b.fillImageVolumes(ctx, v, old, d); err != nil {
			return nil, err
		}
	}
	b.keepSecretModes(ctx, v, old, d)
	if d.bundle != nil {
		d.keepScripts(old)
	}
	b.followProjects(ctx, v, old, d)
	b.findUnwritten(ctx, old, d)
	d.noteChangedFiles(v, old)
	b.previewProjects(ctx, v, old, d)
	d.postponeFixedDrains(v)
	d.Warnings = append(d.Warnings, missingSnapshots(old, d.Release)...)
	d.Warnings = append(d.Warnings, standbyWarnings(v, stack)...)
	d.settleSource(v)
	for _, p := range d.Volumes {
		p.Name = d.names.Declared(p.Name)
	}
	d.Changes = d.names.Changes(old, stack)
	b.conceal(v, old, d)
	return d, nil
}
