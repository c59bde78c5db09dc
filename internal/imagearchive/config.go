package imagearchive

import (
	_ "crypto/sha256" // for package digest
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	// MaxConfig is the size in bytes of the largest configuration of an image, or other JSON file in an archive.
	MaxConfig = 1 << 20
	// maxLayers is well above the 125 layers that Docker can mount.
	maxLayers = 256
)

// Config is the configuration of an image, which identifies it.
type Config struct {
	JSON     []byte
	ID       string    // "sha256:" and the digest of JSON
	Platform string    // without a variant: linux/amd64
	DiffIDs  []string  // of its layers, lowest first
	Created  time.Time // zero if it doesn't say
}

// ParseConfig reads and checks the configuration of an image.
func ParseConfig(content []byte) (Config, error) {
	if len(content) > MaxConfig {
		return Config{}, fmt.Errorf("the image's configuration is larger than %d bytes", MaxConfig)
	}
	var parsed struct {
		v1.Platform
		Created time.Time `json:"created"`
		RootFS  v1.RootFS `json:"rootfs"`
	}
	if err := json.Unmarshal(content, &parsed); err != nil {
		return Config{}, fmt.Errorf("invalid configuration of an image: %w", err)
	}
	if parsed.OS == "" || parsed.Architecture == "" {
		return Config{}, errors.New("the image's configuration doesn't name its operating system and architecture")
	}
	if n := len(parsed.RootFS.DiffIDs); n > maxLayers {
		return Config{}, fmt.Errorf("the image has %d layers; at most %d are supported", n, maxLayers)
	}
	c := Config{
		JSON: content, ID: digest.FromBytes(content).String(), Platform: parsed.OS + "/" + parsed.Architecture,
		Created: parsed.Created,
	}
	for _, id := range parsed.RootFS.DiffIDs {
		if err := CheckID(string(id)); err != nil {
			return Config{}, err
		}
		c.DiffIDs = append(c.DiffIDs, string(id))
	}
	return c, nil
}

// CheckID returns an error unless id has the form of an image's id or a diff id, which makes it safe in a file name.
func CheckID(id string) error {
	if d := digest.Digest(id); d.Validate() != nil || d.Algorithm() != digest.SHA256 {
		return fmt.Errorf("%.80q is not a SHA-256 digest", id)
	}
	return nil
}

// ShortID abbreviates the ID of an image or a layer as Docker does.
func ShortID(id string) string { return fmt.Sprintf("%.12s", strings.TrimPrefix(id, "sha256:")) }
