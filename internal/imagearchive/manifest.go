package imagearchive

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// dockerManifest is the list of images in an archive of `docker save`.
const dockerManifest = "manifest.json"

// listed is an image as dockerManifest lists it, by the paths of its files.
type listed struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// images returns the archive's images. The OCI index comes first, as Docker's manifest lists only one platform.
func (a *Archive) images() ([]*Image, error) {
	var list []listed
	var err error
	switch {
	case a.open(v1.ImageIndexFile) != nil:
		list, err = a.listOCI(v1.ImageIndexFile, map[string]bool{})
	case a.open(dockerManifest) != nil:
		err = a.decode(dockerManifest, &list)
	default:
		err = errors.New("not an image archive: it has neither manifest.json nor index.json")
	}
	if err != nil {
		return nil, err
	}
	var all []*Image
	incomplete := errors.New("the archive holds no image")
	for _, l := range list {
		image, err := a.image(l)
		switch {
		case errors.Is(err, errMissing):
			incomplete = err
		case err != nil:
			return nil, err
		case !slices.ContainsFunc(all, func(other *Image) bool { return other.ID == image.ID }):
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
	return m.Annotations["vnd.docker.reference.type"] != "" || m.ArtifactType != "" && m.Platform == nil ||
		m.Platform != nil && m.Platform.OS == "unknown"
}

func blobPath(d v1.Descriptor) string {
	if CheckID(string(d.Digest)) != nil {
		return string(d.Digest) // which no archive has
	}
	return path.Join(v1.ImageBlobsDir, "sha256", d.Digest.Encoded())
}

var errMissing = errors.New("the archive is incomplete")

func (a *Archive) image(l listed) (*Image, error) {
	content, err := a.small(l.Config)
	if err != nil {
		return nil, err
	}
	config, err := ParseConfig(content)
	if err != nil {
		return nil, err
	}
	if len(l.Layers) != len(config.DiffIDs) {
		return nil, fmt.Errorf("the archive lists %d layers for an image that has %d", len(l.Layers), len(config.DiffIDs))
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
