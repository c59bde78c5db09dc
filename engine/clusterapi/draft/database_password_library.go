package draft

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// postgres() and mariadb() set their passwords at each start, and so before their clients are replaced. mariadb() also
// accepts the old ones for that time (reconcile/passwords.go). PostgreSQL has only one password for each role.

func hasLibraryScripts(svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(svc.Task.Configs, func(f *api.FileRef) bool {
		return strings.HasPrefix(f.Path, "/opt/orch/")
	})
}

// libraryPasswords returns the passwords that a server of the library sets, and none for any other service.
func libraryPasswords(svc *api.ServiceSpec) []*api.FileRef {
	env := svc.Task.Env
	isServer := env["POSTGRES_USER"] != "" || env["MARIADB_USER"] != "" // as opposed to an archive
	if !isServer || !hasLibraryScripts(svc) {
		return nil
	}
	logins := env["POSTGRES_PASSWORD_FILE"] + " " + env["ORCH_PG_DATABASES"] + " " + env["ORCH_MARIADB_LOGINS"]
	words := strings.Fields(strings.ReplaceAll(logins, ":", " "))
	return filter(svc.Task.Secrets, func(f *api.FileRef) bool { return slices.Contains(words, f.Path) })
}

// findLibraryLockouts describes each password that a server of the library would stop accepting while clients have it.
func findLibraryLockouts(v state.View, old *api.StackSpec, server *api.ServiceSpec) (all []string) {
	if reconcile.AcceptsOtherPasswords(server.Task) {
		return nil
	}
	for _, password := range libraryPasswords(server) {
		before := secretRef(spec.Find(old.GetServices(), server.Name), password.Name)
		if before == nil || before.Digest == password.Digest {
			continue
		}
		clients := runningClients(v, old, password.Name)
		if len(clients) == 0 {
			continue
		}
		advice := fmt.Sprintf("stop the stack first, with `orch stack stop %s`", old.Name)
		if server.Task.Env["MARIADB_USER"] != "" {
			advice = "update its scripts first, by deploying with --refresh " + server.Name
		}
		all = append(all, fmt.Sprintf("%s can only accept one value of secret %s, so the old tasks of %s can't log in "+
			"from its restart until they are replaced. To avoid that, %s",
			spec.ServiceID(old.Name, server.Name), password.Name, prose.List(spec.Names(clients)), advice))
	}
	return all
}

// runningClients returns the services that have a secret and live tasks, except for jobs and the library's own.
func runningClients(v state.View, stack *api.StackSpec, secret string) []*api.ServiceSpec {
	return filter(stack.Services, func(svc *api.ServiceSpec) bool {
		if svc.Mode == api.ModeJob || hasLibraryScripts(svc) || secretRef(svc, secret) == nil {
			return false
		}
		return slices.ContainsFunc(v.TasksOf(spec.ServiceID(stack.Name, svc.Name)), state.Live)
	})
}
