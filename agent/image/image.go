// Package image moves the images that the cluster stores between the engines and this node's Docker. A Loader streams
// an image from any engine into Docker, and Background prefetches images and supplies layers that engines have lost.
// All methods may be called concurrently.
package image

import "strings"

// Repository is the name under which Docker has the images that the cluster stores. It is never pulled.
const Repository = "localhost/orch/image"

// Tag returns the name of a stored image in Docker. Docker's own id for it depends on its image store.
func Tag(id string) string { return Repository + ":" + strings.TrimPrefix(id, "sha256:") }
