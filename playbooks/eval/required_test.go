package eval

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBundleCarriesRequirementsOfPackages(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{
		"orch.mod.star": `package("acme")`, "x.star": "load('@acme//a.star', 'a')\nstack(a)",
		"vendor/acme/a.star": "a = 's'", "vendor/acme/orch.mod.star": `module("acme", orch = "0.9.0")`,
	})
	pinVendored(t, dir, "acme")
	r, err := Eval(t.Context(), Options{Path: filepath.Join(dir, "x.star"), Program: Program{Version: "0.9.0"}})
	require.NoError(t, err)
	require.Len(t, r.Bundle.Files, 3, "the root requires nothing, so its orch.mod.star stays out")

	_, err = Eval(t.Context(), Options{Bundle: r.Bundle, Program: Program{Version: "0.1.0+abcdef0"}})
	require.ErrorContains(t, err, "the cluster is too old: acme needs orch 0.9.0 or newer, and this is orch 0.1.0")
	for _, version := range []string{"0.9.0+abcdef0.modified", ""} {
		_, err = Eval(t.Context(), Options{Bundle: r.Bundle, Program: Program{Version: version}})
		require.NoError(t, err)
	}
}

func TestVersionFromTheEarlyManualOnlyWarns(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{
		"orch.mod.star":      "module('shop', orch = '0.9')\npackage('acme')",
		"x.star":             "load('@acme//a.star', 'a')\nstack(a)",
		"vendor/acme/a.star": "a = 's'", "vendor/acme/orch.mod.star": `module("acme", orch = "0.9")`,
	})
	pinVendored(t, dir, "acme")
	r, err := Eval(t.Context(), Options{Path: filepath.Join(dir, "x.star"), Program: Program{Version: "0.1.0"}})
	require.NoError(t, err)
	require.Len(t, r.Warnings, 2)
	require.Contains(t, r.Warnings[0].String(), `orch = "0.9" is ignored`)
	require.Len(t, r.Bundle.Files, 2, "engines of 0.1.0 would refuse either orch.mod.star")
}
