package web

import (
	"testing"

	"orch/engine/api"
)

func TestSecretsView(t *testing.T) {
	p := newStackPage(t)
	p.has(p.open("/secrets")(), "No secrets yet")
	p.client.secrets = []*api.SecretValue{
		{Id: "shop/key@d1gest", Name: "key", Stack: "shop", Digest: "d1gest", Services: []string{"shop/db"}},
		{Id: "shop/key@2", Name: "key", Stack: "shop", Digest: "2", Current: true, Services: []string{"shop/web"}},
		{Id: "gone/key", Name: evil, Stack: "gone", Sealed: []byte("sea1ed"), Current: true},
	}
	p.has(p.open("/secrets")(), ">shop/web</a>", "shop/db (earlier value)", "No service", "!/stack/gone", "!d1gest",
		"!sea1ed", "!Only earlier values")
}

func TestSecretsViewShowsWhoseValueApplies(t *testing.T) {
	p := newStackPage(t)
	p.client.secrets = []*api.SecretValue{
		{Name: "shop/key", Current: true, Note: "it applies to no stack"},
		{Name: "key", Stack: "shop", Current: true, External: true},
	}
	p.has(p.open("/secrets")(), "it applies to no stack", "Its own value", "No service")
}
