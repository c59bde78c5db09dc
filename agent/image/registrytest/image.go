package registrytest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// content is a manifest or a blob. Its JSON form is its descriptor.
type content struct {
	MediaType string `json:"mediaType"`
	Digest    string `json:"digest"`
	Size      int    `json:"size"`
	Platform  object `json:"platform,omitempty"`

	data []byte
}

func newContent(mediaType string, data []byte) content {
	return content{MediaType: mediaType, Digest: digest(data), Size: len(data), data: data}
}

func newDocument(mediaType string, fields object) content {
	data, err := json.Marshal(fields)
	if err != nil {
		panic(err)
	}
	return newContent(mediaType, data)
}

func digest(data []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(data)) }

// Put stores an image of executable files under a tag and returns its digest. Like the official images, it is an index
// with a manifest for each platform, here only this machine's. An earlier image of that tag keeps its digest.
// volumes are its VOLUMEs.
func (r *Registry) Put(repository, tag string, files map[string][]byte, volumes ...string) string {
	return r.PutIndex(repository, tag, Image{Files: files, Volumes: volumes})
}

// PutIndex stores an index of images under a tag and returns its digest.
func (r *Registry) PutIndex(repository, tag string, images ...Image) string {
	return r.store(repository, tag, indexOf(images))
}

// PutManifest stores an image without an index under a tag, as `docker push` does, and returns its digest.
func (r *Registry) PutManifest(repository, tag string, image Image) string {
	return r.store(repository, tag, image.contents())
}

// Delete removes a manifest or an index by its digest, or a tag.
func (r *Registry) Delete(repository, name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.content, repository+"/manifests/"+name)
}

// store stores contents, and gives the tag to the last.
func (r *Registry) store(repository, tag string, contents []content) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range contents {
		r.content[repository+"/"+c.kind()+"/"+c.Digest] = c
	}
	top := contents[len(contents)-1]
	r.content[repository+"/manifests/"+tag] = top
	return top.Digest
}

// kind returns the folder of the registry's API in which the content is.
func (c content) kind() string {
	if c.MediaType == ocispec.MediaTypeImageManifest || c.MediaType == ocispec.MediaTypeImageIndex {
		return "manifests"
	}
	return "blobs"
}

// Image is an image for one platform. Equal values give the same digests.
type Image struct {
	Platform string            // such as linux/arm/v7, or unknown/unknown for an attestation; "": this machine's
	Files    map[string][]byte // all are executable
	Volumes  []string
	Created  time.Time // zero: the image doesn't say
	Config   object    // more fields of its configuration, such as Entrypoint
}

// indexOf returns the contents of images, and last their index.
func indexOf(images []Image) (all []content) {
	var manifests []content
	for _, image := range images {
		all = append(all, image.contents()...)
		manifests = append(manifests, all[len(all)-1])
	}
	return append(all, newDocument(ocispec.MediaTypeImageIndex, object{
		"schemaVersion": 2, "mediaType": ocispec.MediaTypeImageIndex, "manifests": manifests,
	}))
}

// contents returns an image's layer, configuration and manifest.
func (i Image) contents() []content {
	var archive, compressed bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range slices.Sorted(maps.Keys(i.Files)) {
		w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(i.Files[name]))})
		w.Write(i.Files[name])
	}
	w.Close()
	z := gzip.NewWriter(&compressed)
	z.Write(archive.Bytes())
	z.Close()
	layer := newContent(ocispec.MediaTypeImageLayerGzip, compressed.Bytes())

	volumes := object{}
	for _, path := range i.Volumes {
		volumes[path] = object{}
	}
	settings := object{"Volumes": volumes}
	maps.Copy(settings, i.Config)
	fields := i.platform()
	fields["config"] = settings
	fields["rootfs"] = object{"type": "layers", "diff_ids": []string{digest(archive.Bytes())}}
	if !i.Created.IsZero() {
		fields["created"] = i.Created
	}
	config := newDocument(ocispec.MediaTypeImageConfig, fields)

	manifest := newDocument(ocispec.MediaTypeImageManifest, object{
		"schemaVersion": 2, "mediaType": ocispec.MediaTypeImageManifest, "config": config, "layers": []content{layer},
	})
	manifest.Platform = i.platform()
	return []content{layer, config, manifest}
}

func (i Image) platform() object {
	system, rest, _ := strings.Cut(cmp.Or(i.Platform, "linux/"+runtime.GOARCH), "/")
	arch, variant, hasVariant := strings.Cut(rest, "/")
	platform := object{"os": system, "architecture": arch}
	if hasVariant {
		platform["variant"] = variant
	}
	return platform
}
