// Legacy: the images that 0.1.0 and 0.2.0 have built from the library stay valid, although its Dockerfiles have been
// repaired since. Building them again would restart every database that uses one.

package build

import "encoding/hex"

// releasedDockerfiles has the SHA-256 of the released Dockerfile of each context of the library. Remove an entry if
// the library comes to need something that those images lack.
var releasedDockerfiles = map[string]string{
	"@orch//postgres/image":    "5e84070e3eb9535b4604d05e1625742ef4a88ef602c09df41ba3e99c2cdb248b",
	"@orch//postgres/extended": "7b5abd084caa8514e27e11e289110686b60563f2828d50d32d2118d4f816e754",
}

// keepReleasedSource makes a scanner take the library's Dockerfile for the released one, so that both have one source.
func (in *inputs) keepReleasedSource(s *scanner) error {
	released, isLibrary := releasedDockerfiles[in.spec.Context]
	if !isLibrary {
		return nil
	}
	dockerfile, err := s.read(in.dockerfile)
	if err != nil {
		return err
	}
	sum, _ := hex.DecodeString(released) // the table is valid
	dockerfile.content = string(sum)
	s.files[in.dockerfile] = dockerfile
	return nil
}
