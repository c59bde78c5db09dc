package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// RegistryLogins returns all logins for registries, sorted by host and pattern.
func (v View) RegistryLogins() []*api.RegistryLogin {
	return list[*api.RegistryLogin](v, registryLoginTable, "")
}

// RegistryLogin returns the login for a host and a pattern of stacks, or nil.
func (v View) RegistryLogin(host, stacks string) *api.RegistryLogin {
	return get[*api.RegistryLogin](v, registryLoginTable, registryLoginID(host, stacks))
}

func (w *writer) putRegistryLogin(login *api.RegistryLogin) error {
	hasCredentials := len(login.GetSealed()) > 0 || login.GetHelper() != ""
	if login.GetHost() == "" || !hasCredentials {
		return refuse(Invalid, "a registry login needs a host, and a password or a helper")
	}
	login = proto.CloneOf(login)
	login.UpdatedAt = w.now
	w.put(registryLoginTable, login)
	return nil
}

func (w *writer) removeRegistryLogin(m *api.RemoveRegistryLogin) error {
	login := w.RegistryLogin(m.GetHost(), m.GetStacks())
	if login == nil {
		return refuse(NotFound, "no such login for registry %q; `orch registry ls` lists them", m.GetHost())
	}
	w.delete(registryLoginTable, login)
	return nil
}
