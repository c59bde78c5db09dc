package compose

import (
	"net/url"

	"orch/engine/api"
)

// steps is the only seam between today's translation and the legacy_*.go files. It lists the steps that an earlier
// release of orch did differently, so it has about one method for each correction since then.
//
// The importer implements all of them, so read im.steps.f() as im.f(): that is what a new Compose project gets on a
// current cluster. The legacy files wrap these methods, to keep what an earlier release has deployed. To let them, the
// translation always calls these methods through im.steps. A parameter that the importer ignores is for the wrapper.
type steps interface {
	// The stack as a whole.
	playbook() *Playbook
	stackName() string
	stackLabels() node

	// The settings of a service.
	readServiceKey(s *service, key string, at []string, v any)
	setDefaultRestart(s *service)
	markTranslation(s *service)
	sidecarCondition(s *service) node
	setHealthcheck(s *service, command list, options []part)
	healthShell(s *service, script []any) []any

	// Builds.
	supportedBuild(s *service) *api.BuildSpec
	buildCaches(at []string, v any) []string
	buildChoice(s *service) BuildChoice

	// Commands and environments.
	commandWords(at []string, words []any) []text
	splitValues(at []string, line text, composeWords []string) []text
	ownEnvironment(s *service, own []pair) dict
	envValue(site envSite, p pair, value text) text

	// Secrets.
	secretFromShell(s *service, p pair) (text, bool)
	nameOwnSecret(s *secret, scope, name string)
	clusterHasSecret(variable string, sites []SecretSite) bool
	trailingNewlines(s *secret, recorded url.Values) string

	// DNS names, networks and ports.
	isAmbiguous(c claim) bool
	addAlias(c claim)
	setComposeNames(s *service)
	composeName(root []string) node
	keepClientAddress(s *service, at []string, port *call)

	// Binds and tmpfs mounts.
	bindHostPath(s *service, m mounted)
	addBind(s *service, m mounted, source text)
	addTmpfs(s *service, m mounted)
	addTmpfsOption(t *tmpfsMount, option string)

	// The files and folders of the project.
	kindOf(d *store, m mounted) mountKind
	addConfigs(s *service, d *store, m mounted)
	bundleFolder(d *store, at []string) string
	startsWithFiles(d *store) bool

	// Volumes.
	keepImageVolumes(s *service)
	volumeNames(d *store) []string
	isVolumeFree(name string, d *store) bool
	hasDataOf(volume string, d *store) bool
	volumeOf(d *store, at []string) string
	formerly(root []string, definition any) node
	resolveDevice(at []string, device text) text
}
