package registrytest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"runtime"
	"slices"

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
	declared := object{}
	for _, path := range volumes {
		declared[path] = object{}
	}
	var archive, compressed bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(files[name]))})
		w.Write(files[name])
	}
	w.Close()
	z := gzip.NewWriter(&compressed)
	z.Write(archive.Bytes())
	z.Close()

	layer := newContent(ocispec.MediaTypeImageLayerGzip, compressed.Bytes())
	config := newDocument(ocispec.MediaTypeImageConfig, object{
		"os": "linux", "architecture": runtime.GOARCH, "config": object{"Volumes": declared},
		"rootfs": object{"type": "layers", "diff_ids": []string{digest(archive.Bytes())}},
	})
	manifest := newDocument(ocispec.MediaTypeImageManifest, object{
		"schemaVersion": 2, "mediaType": ocispec.MediaTypeImageManifest, "config": config, "layers": []content{layer},
	})
	manifest.Platform = object{"os": "linux", "architecture": runtime.GOARCH}
	index := newDocument(ocispec.MediaTypeImageIndex, object{
		"schemaVersion": 2, "mediaType": ocispec.MediaTypeImageIndex, "manifests": []content{manifest},
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	for path, c := range map[string]content{
		"/blobs/" + layer.Digest: layer, "/blobs/" + config.Digest: config,
		"/manifests/" + manifest.Digest: manifest, "/manifests/" + index.Digest: index, "/manifests/" + tag: index,
	} {
		r.content[repository+path] = c
	}
	return index.Digest
}
