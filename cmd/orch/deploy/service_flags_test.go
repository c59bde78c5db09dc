package deploy

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/playbooks/compose"
)

func TestAMountWhoseSourceHasNoValueIsAnError(t *testing.T) {
	f := &serviceFlags{mounts: []string{"type=volume,source,target=/data"}}
	require.NotPanics(t, func() {
		_, err := f.project("shop", "web", []string{"nginx"}, object{})
		require.ErrorContains(t, err, "source needs the name of a volume")
	})
}

func TestConfigsWithTheSameFileNameKeepTheirContents(t *testing.T) {
	t.Chdir(t.TempDir())
	f := &serviceFlags{}
	for _, dir := range []string{"a", "b"} {
		require.NoError(t, os.Mkdir(dir, 0o755))
		require.NoError(t, os.WriteFile(dir+"/app.conf", []byte(dir), 0o644))
		f.configs = append(f.configs, "source="+dir+"/app.conf,target=/etc/"+dir)
	}
	project, err := f.project("shop", "web", []string{"nginx"}, object{})
	require.NoError(t, err)
	p, err := compose.Import(project, compose.Options{Deploy: true})
	require.NoError(t, err)
	require.Equal(t, map[string][]byte{"a/app.conf": []byte("a"), "b/app.conf": []byte("b")}, p.Files)
}

func TestAVolumeMayBeNamedLikeABoolean(t *testing.T) {
	for _, name := range []string{"true", "false"} {
		m, err := mount("src=" + name + ",target=/data,readonly=false")
		require.NoError(t, err)
		require.Equal(t, object{"type": "volume", "source": name, "target": "/data"}, m)
	}
}
