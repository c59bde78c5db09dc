package imagearchive

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// dockerManifest is the list of images in an archive of `docker save`.
const dockerManifest = "manifest.json"

// dockerConfigType is Docker's media type for the configuration of an image.
const dockerConfigType = "application/vnd.docker.container.image.v1+json"

// listed is an image as dockerManifest lists it, by the paths of its files.
type listed struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// list returns the images of both lists. Docker's manifest has only one platform of an image. It comes first, as the
// index of Docker 25.0 lacks images without a tag, and has layers in the wrong order (moby/moby#47210, #47150).
func (a *Archive) list() ([]listed, error) {
	var list []listed
	if a.open(dockerManifest) != nil {
		if err := a.decode(dockerManifest, &list); err != nil {
			return nil, err
		}
	} else if a.open(v1.ImageIndexFile) == nil {
		return nil, errors.New("not an image archive: it has neither manifest.json nor index.json")
	}
	indexed, err := a.listOCI(v1.ImageIndexFile, map[string]bool{})
	return append(list, indexed...), err
}

// images returns the archive's images, each once.
func (a *Archive) images() ([]*Image, error) {
	list, err := a.list()
	if err != nil {
		return nil, err
	}
	var all []*Image
	incomplete := errors.New("the archive holds no image")
	for _, l := range list {
		image, err := a.image(l, all)
		switch {
		case errors.Is(err, errMissing):
			incomplete = err
		case err != nil:
			return nil, err
		case image != nil:
			all = append(all, image)
		}
	}
	if len(all) == 0 {
		return nil, incomplete
	}
	return all, nil
}

// listOCI lists the images below an index or a manifest. An index also names platforms that Docker never pulled, and
// attestations, whose platform is unknown/unknown.
func (a *Archive) listOCI(name string, seen map[string]bool) ([]listed, error) {
	if seen[name] || a.open(name) == nil {
		return nil, nil
	}
	seen[name] = true
	var node struct {
		Manifests, Layers []v1.Descriptor
		Config            *v1.Descriptor
	}
	if err := a.decode(name, &node); err != nil {
		return nil, err
	}
	if node.Config != nil {
		if !isImage(*node.Config, node.Layers) {
			return nil, nil
		}
		l := listed{Config: blobPath(*node.Config)}
		for _, layer := range node.Layers {
			l.Layers = append(l.Layers, blobPath(layer))
		}
		return []listed{l}, nil
	}
	var all []listed
	for _, m := range node.Manifests {
		if isAttestation(m) {
			continue
		}
		below, err := a.listOCI(blobPath(m), seen)
		if err != nil {
			return nil, err
		}
		all = append(all, below...)
	}
	return all, nil
}

// isAttestation follows docs/attestations/attestation-storage.md of moby/buildkit.
func isAttestation(m v1.Descriptor) bool {
	return m.Annotations["vnd.docker.reference.type"] != "" || m.Platform != nil && m.Platform.OS == "unknown"
}

// isImage tells the manifest of an image from that of another artifact, such as a signature. The artifact type in the
// index can't: some tools set it for images, too.
func isImage(config v1.Descriptor, layers []v1.Descriptor) bool {
	return (config.MediaType == v1.MediaTypeImageConfig || config.MediaType == dockerConfigType) &&
		!slices.ContainsFunc(layers, func(l v1.Descriptor) bool { return !strings.Contains(l.MediaType, ".tar") })
}

func blobPath(d v1.Descriptor) string {
	if CheckID(string(d.Digest)) != nil {
		return string(d.Digest) // which no archive has
	}
	return path.Join(v1.ImageBlobsDir, "sha256", d.Digest.Encoded())
}

var errMissing = errors.New("the archive is incomplete")

// image returns a listed image, or nil if it is among the known ones.
func (a *Archive) image(l listed, known []*Image) (*Image, error) {
	content, err := a.small(l.Config)
	if err != nil {
		return nil, err
	}
	config, err := ParseConfig(content)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(known, func(other *Image) bool { return other.ID == config.ID }) {
		return nil, nil
	}
	if n := len(config.DiffIDs); len(l.Layers) != n {
		return nil, fmt.Errorf("the archive lists %d layers for an image that has %d", len(l.Layers), n)
	}
	image := &Image{Config: config}
	for _, name := range l.Layers {
		layer := a.open(name)
		if layer == nil {
			return nil, fmt.Errorf("%w: it lacks %.200q", errMissing, name)
		}
		image.layers = append(image.layers, layer)
	}
	return image, nil
}

// small returns the content of a JSON file.
func (a *Archive) small(name string) ([]byte, error) {
	file := a.open(name)
	switch {
	case file == nil:
		return nil, fmt.Errorf("%w: it lacks %.200q", errMissing, name)
	case file.Size() > MaxConfig:
		return nil, fmt.Errorf("%.200q in the archive is larger than %d bytes", name, MaxConfig)
	}
	return io.ReadAll(file)
}

func (a *Archive) decode(name string, into any) error {
	content, err := a.small(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(content, into); err != nil {
		return fmt.Errorf("invalid %.200q in the archive: %w", name, err)
	}
	return nil
}
