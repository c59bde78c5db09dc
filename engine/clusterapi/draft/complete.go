package draft

import (
	"context"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/security/ca"
	"orch/engine/security/registry"
	"orch/engine/spec"
	"orch/engine/state"
)

// complete validates a draft's spec and fills in what only the cluster knows. Every kind of draft goes through it: a
// playbook, or an operator's change to what the stack runs, such as scaling, a rollback or a new value of a secret.
//
// The phases change the draft in place. Each says what it needs from the earlier ones, and what it leaves for the later
// ones. Within a phase, the order also decides which refusal an operator sees first, and the order of the warnings.
func (b *Builder) complete(ctx context.Context, d *Draft) (*Draft, error) {
	v := b.View()
	if err := d.validate(v); err != nil {
		return nil, err
	}
	if err := b.authorize(ctx, v, d); err != nil {
		return nil, err
	}
	if err := d.checkAgainstCluster(ctx, v); err != nil {
		return nil, err
	}

	old := Running(v, d.Release.Spec.Name) // nil for a new or removed stack
	if err := b.fillContent(v, old, d); err != nil {
		return nil, err
	}
	if err := b.checkContent(v, old, d); err != nil {
		return nil, err
	}
	if err := b.settleTasks(ctx, v, old, d); err != nil {
		return nil, err
	}
	if err := d.checkSkippedStrategies(v, old); err != nil {
		return nil, err
	}
	if err := d.checkSnapshots(v, old); err != nil {
		return nil, err
	}
	b.settleRollouts(ctx, v, old, d)
	b.summarize(v, old, d)
	return d, nil
}

// validate needs the spec as a playbook or an operator's change has left it. It leaves a normalized and valid spec,
// with the ttl, the volumes for VOLUMEs that the stack keeps, and its backups. From here on, each service has a task.
func (d *Draft) validate(v state.View) error {
	if err := d.settleTTL(v); err != nil {
		return err
	}
	d.carryImageVolumes(v)
	spec.Normalize(d.Release.Spec)
	d.settleDefaultBackups(v)
	return refusal(Invalid, spec.Validate(d.Release.Spec))
}

// authorize needs a valid spec. It leaves a draft that its caller may make, and that says whether it is blind or
// confined. Its volumes have their stored names and all of their files, and its external secrets have their owners.
// No secret is opened and no node is asked before this phase has passed.
//
// A blind draft is a plan for a caller who may not deploy the stack, so nothing in it may depend on a secret's value.
// A confined one has content from a caller who is limited to some stacks, whose grants then limit probes and webhooks.
func (b *Builder) authorize(ctx context.Context, v state.View, d *Draft) error {
	caller := ca.From(ctx)
	d.isBlind = d.isPlan && !registry.CanDeploy(v, caller, d.Release.Stack)
	if err := d.checkPermissions(v, caller); err != nil {
		return err
	}

	// Grants go by what the tasks really get, such as whose value an external secret has. So that is settled first.
	d.settleOwnSecrets(v)
	if err := d.resolveVolumes(v); err != nil {
		return err
	}
	if d.isFromPlaybook() {
		if err := d.keepMissingFiles(v); err != nil {
			return err
		}
	}

	if b.Admit == nil {
		return nil
	}
	confinedTo, err := b.Admit(ctx, v, d.Release.Spec)
	if err != nil {
		return err
	}
	// New content is a playbook, a changed field or a secret's value, each of which can name a URL. Scaling and
	// rollbacks bring none.
	if d.hasNewContent && confinedTo != "" {
		d.Release.ConfinedTo = confinedTo
		d.hasConfinedContent = true
	}
	return nil
}

// checkAgainstCluster needs the stored names of the volumes. It refuses a spec that doesn't fit the cluster's nodes,
// stored images, data or other stacks. It leaves the built images in the tasks, Draft.Volumes and Draft.Broken.
func (d *Draft) checkAgainstCluster(ctx context.Context, v state.View) error {
	stack := d.Release.Spec
	// The size comes first, because checkData looks at every slot.
	if err := checkSize(v, stack); err != nil {
		return err
	}
	if err := d.settleBuilds(v); err != nil {
		return err
	}
	if err := CheckClaims(ctx, v, stack, d.KeepStopped); err != nil {
		return err
	}
	if err := d.checkData(v); err != nil {
		return err
	}
	if err := checkExternalObjects(v, stack); err != nil {
		return err
	}
	if err := checkSharedNetworks(v, stack); err != nil {
		return err
	}
	return d.checkReferences(v)
}

// fillContent needs the owners of the secrets and the files of the volumes. It leaves the digests of both in the spec,
// and the new values of secrets in the draft. It also ties a playbook's draft to the release that it follows, and
// keeps the counter of `orch service restart` (Task.Generation), as a lower one would replace the tasks again.
func (b *Builder) fillContent(v state.View, old *api.StackSpec, d *Draft) error {
	stack := d.Release.Spec
	if d.isFromPlaybook() && !d.isBlind {
		decrypted, err := b.decrypt(stack, d.bundle)
		if err != nil {
			return err
		}
		d.givenSecrets = append(decrypted, d.givenSecrets...) // the first value of a name wins
	}
	if err := b.fillSecrets(v, d); err != nil {
		return err
	}
	if err := b.settleOwnCertificates(v, old, d); err != nil {
		return err
	}
	if err := b.bridgeFirstCertificates(v, old, d); err != nil {
		return err
	}

	st := v.Stack(stack.Name)
	// An operator's change has its base already: the release that it was derived from. If v has a newer one, the draft
	// would undo that, so it has to be refused when it is proposed.
	if d.Base == 0 {
		d.Base = st.GetRelease()
	}
	// A release that starts a removed or stopped stack is needed even if it has no changes.
	d.startsStack = st.GetRemoved() || (st.GetStopped() && !d.KeepStopped)
	if st != nil && !st.Removed {
		keepGenerations(v, stack)
	}
	d.hashProjectFiles(v, old)
	return nil
}

// checkContent needs the values of the secrets, because they count toward the limits and hold the URLs of notify(). It
// leaves the spec as it is, and adds the warnings about what the services declare.
func (b *Builder) checkContent(v state.View, old *api.StackSpec, d *Draft) error {
	stack := d.Release.Spec
	if d.hasConfinedContent && !d.isBlind {
		if err := b.checkNotify(v, old, d); err != nil {
			return err
		}
	}
	if d.hasNewContent {
		if err := b.checkLimits(v, old, d); err != nil {
			return err
		}
		d.warn(cpuWarnings(v.Nodes(), spec.Programs(stack))...)
	}
	d.warn(assetsWarnings(v, stack)...)
	d.findDataLeftBehind(v)
	d.findUnusedFormerVolumes(v, old)
	d.warn(authLoopWarnings(v, stack)...)
	d.warn(rolePortWarnings(v, stack)...)
	return nil
}

// settleTasks needs tasks that have their content, because several of its steps only change a task that is replaced
// anyway. It leaves the images, their VOLUMEs, the modes of secret files, the library's scripts and the hashes of all
// project folders. That decides which services get new tasks. It is the first phase that asks nodes.
func (b *Builder) settleTasks(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) error {
	// The modes come first. Until they are settled, an unchanged task with a secret file seems to have a new version.
	secretsWithoutMode := b.keepSecretModes(ctx, v, old, d)
	d.reloadLibraryPasswords() // likewise for a server that reloads them
	if err := b.settleImages(ctx, v, old, d); err != nil {
		return err
	}
	d.applyPlannedModes(secretsWithoutMode) // it compares with a saved plan's hash, which includes the digests
	if d.isFromPlaybook() {
		d.keepScripts(old) // new scripts wait unless a step above has changed the tasks
	}
	d.hashUneditedFolders(v, old) // last, as it must only touch the tasks that are still to be replaced
	return nil
}

// settleImages leaves the digests of the images that a draft looks up, and the volumes for their VOLUMEs.
func (b *Builder) settleImages(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) (err error) {
	switch {
	case d.refreshPlan != nil:
		err = b.installNewerImages(ctx, v, d)
	case d.isFromPlaybook() || d.serviceToResolve != "":
		err = b.resolveTags(ctx, old, d)
	default:
		return nil // it keeps all images, as a scale does
	}
	if err != nil {
		return err
	}
	return b.fillImageVolumes(ctx, v, old, d)
}

// settleRollouts needs to know which services get new tasks. It decides how those replace the old ones, and warns of
// what that means for their files, data and traffic. It leaves the final spec.
func (b *Builder) settleRollouts(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) {
	b.chooseOrders(ctx, old, d)
	b.chooseOrdersByClients(ctx, v, old, d)
	d.unwrittenPaths = b.findUnwritten(ctx, old, d)
	d.noteChangedFiles(v, old)
	b.previewProjects(ctx, v, old, d)
	d.keepPolicies(v)
	d.postponeFixedDrains(v) // the last change to the spec, because it compares the spec's hash with a saved plan's
	d.settleDefaultSnapshots(v, old)
	for _, text := range status.NetworkSwitchWarnings(v, d.Release.Spec) {
		d.warn("warning: " + text)
	}
	d.warn(standbyWarnings(v, d.Release.Spec)...)
	d.Lockouts = b.findLockouts(v, old, d)
	for _, text := range d.Lockouts {
		d.warn("warning: " + text)
	}
}

// summarize needs the final spec. It leaves what operators read: the release's source, and Draft.Volumes and
// Draft.Changes with the declared names of volumes and without the content of sensitive configs.
func (b *Builder) summarize(v state.View, old *api.StackSpec, d *Draft) {
	d.settleSource(v)
	for _, planned := range d.Volumes {
		planned.Name = d.volumeNames.Declared(planned.Name)
	}
	d.Changes = d.volumeNames.Changes(old, d.Release.Spec)
	d.warnOfAbsentNodes(v)
	if !d.isRollback { // a rollback may yet be told to take the data back, so SetPace does this for it
		d.warnOfRuns(v)
	}
	b.withholdSensitive(v, old, d)
}
