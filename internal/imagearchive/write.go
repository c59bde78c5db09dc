package imagearchive

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// Contents is an image to be written.
type Contents struct {
	Config
	Tag   string  // with its registry and repository
	Sizes []int64 // of the uncompressed layers, in the order of DiffIDs
	// Skip is how many of the lowest layers the reader has already. The archive lists them, but doesn't hold them.
	Skip int
}

// Held returns the indexes of the layers that the archive holds. It holds a repeated layer once.
func (c Contents) Held() []int {
	var held []int
	seen := map[string]bool{}
	for n := c.Skip; n < len(c.DiffIDs); n++ {
		if !seen[c.DiffIDs[n]] {
			seen[c.DiffIDs[n]], held = true, append(held, n)
		}
	}
	return held
}

// Write streams an archive for `docker load`. It calls layer to write the uncompressed content of each layer in Held.
//
// The archive has both layouts, as Docker's two stores accept missing layers in different ones: the classic store reads
// manifest.json (daemon/internal/image/tarexport/load.go in moby/moby), and containerd tolerates them only in an OCI
// layout (core/images/archive/importer.go in containerd/containerd). The lists come last, so an archive that breaks off
// names no image.
func Write(w io.Writer, c Contents, layer func(n int, w io.Writer) error) error {
	if len(c.Sizes) != len(c.DiffIDs) {
		return fmt.Errorf("%d sizes for an image that has %d layers", len(c.Sizes), len(c.DiffIDs))
	}
	files, err := c.metadata()
	if err != nil {
		return err
	}
	out := tar.NewWriter(w)
	for _, n := range c.Held() {
		if err := out.WriteHeader(&tar.Header{Name: blobPath(c.layer(n)), Mode: 0o644, Size: c.Sizes[n]}); err != nil {
			return err
		}
		if err := layer(n, out); err != nil {
			return err
		}
	}
	for _, f := range files {
		if err := out.WriteHeader(&tar.Header{Name: f.name, Mode: 0o644, Size: int64(len(f.content))}); err != nil {
			return err
		}
		if _, err := out.Write(f.content); err != nil {
			return err
		}
	}
	return out.Close()
}

func (c Contents) layer(n int) v1.Descriptor {
	return v1.Descriptor{MediaType: v1.MediaTypeImageLayer, Digest: digest.Digest(c.DiffIDs[n]), Size: c.Sizes[n]}
}

type namedFile struct {
	name    string
	content []byte
}

// metadata returns the files that follow the layers.
func (c Contents) metadata() ([]namedFile, error) {
	blob := func(mediaType string, content []byte) v1.Descriptor {
		return v1.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(content), Size: int64(len(content))}
	}
	version, config := specs.Versioned{SchemaVersion: 2}, blob(v1.MediaTypeImageConfig, c.JSON)
	oci := v1.Manifest{
		Versioned: version, MediaType: v1.MediaTypeImageManifest, Config: config, Layers: []v1.Descriptor{},
	}
	classic := listed{Config: blobPath(config), RepoTags: []string{c.Tag}, Layers: []string{}}
	for n := range c.DiffIDs {
		oci.Layers, classic.Layers = append(oci.Layers, c.layer(n)), append(classic.Layers, blobPath(c.layer(n)))
	}
	encoded, err := json.Marshal(oci)
	if err != nil {
		return nil, err
	}
	manifest := blob(v1.MediaTypeImageManifest, encoded)
	manifest.Annotations = map[string]string{
		"io.containerd.image.name": c.Tag, v1.AnnotationRefName: c.Tag[strings.LastIndex(c.Tag, ":")+1:],
	}
	index := v1.Index{Versioned: version, MediaType: v1.MediaTypeImageIndex, Manifests: []v1.Descriptor{manifest}}
	files := []namedFile{{blobPath(config), c.JSON}, {blobPath(manifest), encoded}}
	for _, list := range []struct {
		name  string
		value any
	}{
		{v1.ImageIndexFile, index},
		{v1.ImageLayoutFile, v1.ImageLayout{Version: v1.ImageLayoutVersion}},
		{dockerManifest, []listed{classic}},
	} {
		content, err := json.Marshal(list.value)
		if err != nil {
			return nil, err
		}
		files = append(files, namedFile{list.name, content})
	}
	return files, nil
}
