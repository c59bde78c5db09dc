package compose

import (
	"net/url"

	"orch/engine/api"
)

// steps is the only seam between today's translation and the legacy_*.go files. It lists the steps that an earlier
// release of orch did differently.
//
// The importer implements all of them, so read im.steps.f() as im.f(): that is what a new Compose project gets on a
// current cluster. The legacy files wrap these methods, to keep what an earlier release has deployed. To let them, the
// translation always calls these methods through im.steps.
type steps interface {
	stackSteps
	serviceSteps
	valueSteps
	networkSteps
	storageSteps
}

type stackSteps interface {
	playbook() *Playbook
	stackName() string
	stackLabels() node
}

type serviceSteps interface {
	setDefaultRestart(s *service)
	setStopFirst(s *service)
	markTranslation(s *service)
	readCPUQuota(s *service, at []string, v any)
	sidecarCondition(s *service) node
	healthTimes(s *service, at []string, options []part) []part
	healthShell(s *service, script []any) []any
	supportedBuild(s *service) *api.BuildSpec
	buildCaches(at []string, v any) []string
	undecidedBuildNote() string
}

// valueSteps translate commands, environments and the secrets in them.
type valueSteps interface {
	commandWords(s *service, words []any) []text
	splitValues(s *service, at []string, line text, composeWords []string) []text
	ownEnvironment(s *service, own []pair) dict
	envEntry(s *service, p pair, value text) part
	hidePasswords(at envSite, value text, place Place) text
	secretFromShell(s *service, p pair) (text, bool)
	nameOwnSecret(s *secret, scope, name string)
	clusterHasSecret(variable string, sites []SecretSite) bool
	trailingNewlines(s *secret, recorded url.Values) string
}

type networkSteps interface {
	addAliases()
	isAmbiguous(c claim) bool
	addAlias(c claim) bool
	setComposeNames(s *service)
	composeName(root []string) node
	keepClientAddress(s *service, at []string, port *call)
}

type storageSteps interface {
	keepImageVolumes(s *service)
	readVolumesFrom(s *service, at []string, v any)
	bindHostPath(s *service, m mounted)
	addBind(s *service, m mounted, source text)
	addTmpfs(s *service, m mounted)
	addTmpfsFlag(t *tmpfsMount, flag string)
	setTmpfsOwner(t *tmpfsMount, option string)
	kindOf(s *service, d *store, m mounted) mountKind
	addConfigs(s *service, d *store, m mounted)
	bundleFolder(d *store, at []string) string
	startsWithFiles(d *store) bool
	volumeNames(d *store) []string
	isVolumeFree(name string, d *store) bool
	volumeOf(d *store, at []string) string
	formerly(root []string, definition any) node
	resolveDevice(volume string, at []string, device text) text
}
