package imagearchive_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/klauspost/compress/zstd"
	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"orch/internal/imagearchive"
)

func get[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// saved returns an archive of testdata/save.sh, uncompressed.
func saved(docker string) []byte {
	return get(io.ReadAll(get(gzip.NewReader(bytes.NewReader(get(os.ReadFile("testdata/" + docker + ".tar.gz")))))))
}

// readImages reads an archive, and checks each layer against its diff id.
func readImages(t *testing.T, archive []byte) []*imagearchive.Image {
	t.Helper()
	dir := t.TempDir()
	a, err := imagearchive.Read(bytes.NewReader(archive), dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close() })
	if left := get(os.ReadDir(dir)); len(left) > 0 {
		t.Errorf("a killed process would leave %v", left)
	}
	for _, image := range a.Images {
		for n, want := range image.DiffIDs {
			content, position, err := image.OpenLayerCounted(n)
			if err != nil {
				t.Fatal(err)
			}
			if got := get(digest.FromReader(content)); got.String() != want || position() != image.LayerSize(n) {
				t.Errorf("layer %d is %s after %d of %d bytes, want %s", n, got, position(), image.LayerSize(n), want)
			}
			content.Close()
		}
	}
	return a.Images
}

func platforms(images []*imagearchive.Image) string {
	var all []string
	for _, image := range images {
		all = append(all, image.Platform)
	}
	return strings.Join(all, " ")
}

func TestDockerSave(t *testing.T) {
	for docker, id := range map[string]string{
		"docker20":            "sha256:bacfc94346db", // links the repeated layer
		"docker29-classic":    "sha256:7037e6276da3",
		"docker29-containerd": "sha256:cce4f554e6a5", // has compressed layers and an attestation
	} {
		t.Run(docker, func(t *testing.T) {
			images := readImages(t, saved(docker))
			if platforms(images) != "linux/amd64" {
				t.Fatalf("the archive has images for %q", platforms(images))
			}
			image := images[0]
			if !strings.HasPrefix(image.ID, id) || image.Created.IsZero() {
				t.Errorf("image %s was created at %v, want %s and a time", image.ID, image.Created, id)
			}
			if ids := image.DiffIDs; len(ids) != 3 || ids[0] != ids[2] || ids[0] == ids[1] {
				t.Errorf("the layers are %v, want the first again as the third", ids)
			}
		})
	}
}

func zstdOf(content []byte) []byte { return get(zstd.NewWriter(nil)).EncodeAll(content, nil) }

func TestCompressedArchives(t *testing.T) {
	want := readImages(t, saved("docker20"))[0].ID
	for _, archive := range [][]byte{get(os.ReadFile("testdata/docker20.tar.gz")), zstdOf(saved("docker20"))} {
		if got := readImages(t, archive)[0].ID; got != want {
			t.Errorf("the archive that starts with %x has image %s, want %s", archive[:4], got, want)
		}
	}
}

// ko writes its archives and its OCI layouts with go-containerregistry.
func TestGoContainerRegistry(t *testing.T) {
	layer := get(tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(files{"app": []byte("program")}.tar())), nil
	}))
	config := get(empty.Image.ConfigFile())
	config.OS, config.Architecture, config.Variant = "linux", "arm64", "v8"
	image := get(mutate.AppendLayers(get(mutate.ConfigFile(empty.Image, config)), layer, layer))

	var asTarball, asLayout bytes.Buffer
	dir, w := t.TempDir(), tar.NewWriter(&asLayout)
	if err := errors.Join(tarball.Write(get(name.NewTag("app:dev")), image, &asTarball),
		get(layout.Write(dir, empty.Index)).AppendImage(image), w.AddFS(os.DirFS(dir)), w.Close()); err != nil {
		t.Fatal(err)
	}
	for _, archive := range [][]byte{asTarball.Bytes(), asLayout.Bytes()} {
		images := readImages(t, archive)
		if platforms(images) != "linux/arm64" || images[0].ID != get(image.ConfigName()).String() ||
			len(images[0].DiffIDs) != 2 {
			t.Errorf("the archive has %+v", images[0].Config)
		}
	}
}

// files is the content of an archive. Its methods follow image-layout.md of the OCI Image Specification.
type files map[string][]byte

func unpack(archive []byte) files {
	f := files{}
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if err != nil {
			return f
		}
		if h.Typeflag == tar.TypeReg {
			f[h.Name] = get(io.ReadAll(r))
		}
	}
}

func (f files) tar() []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(f)) {
		get(0, w.WriteHeader(&tar.Header{Name: "./" + name, Size: int64(len(f[name]))}))
		get(w.Write(f[name]))
	}
	get(0, w.Close())
	return out.Bytes()
}

func (f files) blob(mediaType string, content []byte) v1.Descriptor {
	d := v1.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(content), Size: int64(len(content))}
	f["blobs/sha256/"+d.Digest.Encoded()] = content
	return d
}

func (f files) manifest(config v1.Descriptor, layers ...v1.Descriptor) v1.Descriptor {
	return f.blob(v1.MediaTypeImageManifest, get(json.Marshal(v1.Manifest{Config: config, Layers: layers})))
}

func configOf(os, arch string, layer []byte) []byte {
	return fmt.Appendf(nil, `{"os": %q, "architecture": %q, "rootfs": {"type": "layers", "diff_ids": [%q]}}`,
		os, arch, digest.FromBytes(layer))
}

// image adds an image with one layer, which is compressed with zstd.
func (f files) image(arch string) v1.Descriptor {
	layer := files{"app": []byte(arch)}.tar()
	return f.manifest(f.blob(v1.MediaTypeImageConfig, configOf("linux", arch, layer)),
		f.blob(v1.MediaTypeImageLayerZstd, zstdOf(layer)))
}

// index lists manifests in a nested index, as BuildKit does.
func (f files) index(manifests ...v1.Descriptor) files {
	nested := f.blob(v1.MediaTypeImageIndex, get(json.Marshal(v1.Index{Manifests: manifests})))
	f["index.json"] = get(json.Marshal(v1.Index{Manifests: []v1.Descriptor{nested}}))
	return f
}

func TestOCIArchiveHasOnlyItsCompleteImages(t *testing.T) {
	f := files{}
	// As in docs/attestations/attestation-storage.md of moby/buildkit.
	statement := []byte(`{"_type": "https://in-toto.io/Statement/v1"}`)
	attestation := f.manifest(f.blob(v1.MediaTypeImageConfig, configOf("unknown", "unknown", statement)),
		f.blob("application/vnd.in-toto+json", statement))
	annotated := attestation
	annotated.Platform = &v1.Platform{OS: "unknown", Architecture: "unknown"}
	annotated.Annotations = map[string]string{"vnd.docker.reference.type": "attestation-manifest"}
	// As in "Guidelines for Artifact Usage" in manifest.md of the OCI Image Specification.
	artifact := f.manifest(f.blob(v1.MediaTypeEmptyJSON, []byte("{}")), f.blob("application/x.tar", []byte("x")))
	neverPulled := files{}.image("s390x")
	withoutLayers := f.manifest(f.blob(v1.MediaTypeImageConfig, configOf("linux", "riscv64", nil)),
		files{}.blob(v1.MediaTypeImageLayer, nil))
	typed := f.image("arm64")
	typed.ArtifactType = v1.MediaTypeImageConfig

	f.index(f.image("amd64"), annotated, attestation, artifact, neverPulled, withoutLayers, typed, f.image("amd64"))
	if got := platforms(readImages(t, f.tar())); got != "linux/amd64 linux/arm64" {
		t.Errorf("the archive has images for %q", got)
	}
}

// See moby/moby#47210 and #47150.
func TestFaultyIndexOfDocker25(t *testing.T) {
	f := unpack(saved("docker29-classic"))
	image := readImages(t, f.tar())[0]
	var layers []v1.Descriptor
	for _, n := range []int{1, 0, 2} {
		id := digest.Digest(image.DiffIDs[n])
		layers = append(layers, v1.Descriptor{MediaType: v1.MediaTypeImageLayer, Digest: id})
	}
	misordered := f.index(f.manifest(f.blob(v1.MediaTypeImageConfig, image.JSON), layers...)).tar()
	f["index.json"] = []byte(`{"schemaVersion": 2, "manifests": null}`)
	for _, archive := range [][]byte{misordered, f.tar()} {
		if got := readImages(t, archive); len(got) != 1 || got[0].ID != image.ID {
			t.Errorf("the archive has images for %q", platforms(got))
		}
	}
}

func TestBadArchives(t *testing.T) {
	whole, compressed := saved("docker20"), get(os.ReadFile("testdata/docker20.tar.gz"))
	listing := func(config string, layers ...string) []byte {
		list := get(json.Marshal([]map[string]any{{"Config": "config", "Layers": layers}}))
		return files{"manifest.json": list, "config": []byte(config)}.tar()
	}
	config := string(configOf("linux", "amd64", nil))
	var loop bytes.Buffer
	w := tar.NewWriter(&loop)
	get(0, w.WriteHeader(&tar.Header{Name: "manifest.json", Typeflag: tar.TypeSymlink, Linkname: "manifest.json"}))
	for what, c := range map[string]struct {
		archive []byte
		want    string
	}{
		"nothing":           {nil, "it is empty"},
		"a line":            {[]byte("/nix/store/app.tar.gz\n"), `it starts with "/nix/store/app.tar.gz\n"`},
		"a log":             {bytes.Repeat([]byte("Building app\n"), 100), `it starts with "Building app\n`},
		"a file system":     {files{"bin/sh": nil}.tar(), "neither manifest.json nor index.json"},
		"a loop of links":   {loop.Bytes(), "neither manifest.json nor index.json"},
		"cut in a file":     {whole[:bytes.Index(whole, []byte("first\n"))], "is truncated"},
		"cut gzip":          {compressed[:len(compressed)-4], "is truncated"},
		"cut zstd":          {zstdOf(whole)[:500], "is truncated"},
		"a web manifest":    {files{"manifest.json": []byte(`{"name": "app"}`)}.tar(), `invalid "manifest.json"`},
		"an empty index":    {files{}.index().tar(), "holds no image"},
		"a missing layer":   {listing(config, "../../etc/passwd"), `it lacks "../../etc/passwd"`},
		"too few layers":    {listing(config), "lists 0 layers for an image that has 1"},
		"no platform":       {listing("{}"), "doesn't name its operating system"},
		"a bad diff id":     {listing(strings.Replace(config, "sha256:", "sha256:../", 1)), "not a SHA-256 digest"},
		"a huge config":     {listing(config + strings.Repeat(" ", imagearchive.MaxConfig)), "larger than"},
		"a config, no JSON": {listing("FROM scratch"), "invalid configuration"},
	} {
		_, err := imagearchive.Read(bytes.NewReader(c.archive), t.TempDir())
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", what, err, c.want)
		}
	}
	broken := errors.New("broken pipe")
	source := io.MultiReader(bytes.NewReader(whole), iotest.ErrReader(broken))
	if _, err := imagearchive.Read(source, t.TempDir()); !errors.Is(err, broken) {
		t.Errorf("a source that fails at its end: got %v", err)
	}
}

// Wherever an archive is cut, it is refused, or its image is whole.
func TestTruncatedAnywhere(t *testing.T) {
	dir := t.TempDir()
	for _, docker := range []string{"docker20", "docker29-containerd"} {
		whole := saved(docker)
		for end := 0; end < len(whole); end += 256 {
			if a, err := imagearchive.Read(bytes.NewReader(whole[:end]), dir); err == nil {
				a.Close()
				if images := readImages(t, whole[:end]); len(images) != 1 {
					t.Errorf("%s, cut at %d, has %d images", docker, end, len(images))
				}
			}
		}
	}
}
