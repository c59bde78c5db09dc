package draft

import (
	"context"

	"orch/engine/api"
	"orch/engine/spec"
)

// complete validates a draft's spec and fills in what only the cluster knows.
func (b *Builder) complete(ctx context.Context, d *Draft) (*Draft, error) {
	stack := d.Release.Spec
	spec.Normalize(stack)
	if err := spec.Validate(stack); err != nil {
		return nil, refusal(Invalid, err)
	}
	v := b.View()
	if err := plausibleSize(v, stack); err != nil {
		return nil, err
	}
	if d.bundle != nil {
		if err := d.fillBuilds(v); err != nil {
			return nil, err
		}
	}
	if err := elsewhere(v, stack); err != nil {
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
	if d.newContent {
		if err := b.checkLimits(v, old, d); err != nil {
			return nil, err
		}
		d.Warnings = append(d.Warnings, cpuWarnings(v.Nodes(), spec.Programs(stack))...)
	}
	if hint := inspectable(old, stack); hint != "" {
		d.Warnings = append(d.Warnings, hint)
	}
	if d.pins != nil {
		if err := b.resolve(ctx, old, d); err != nil {
			return nil, err
		}
	}
	b.keepSecretModes(ctx, v, old, d)
	d.Changes = spec.Changes(old, stack)
	return d, nil
}
