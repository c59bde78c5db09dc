package api

import "hash/fnv"

// FolderHash stands for a folder's VolumeID in NodeFacts.filled_folders, which operators of all stacks may read.
func FolderHash(id string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(id))
	return h.Sum64()
}
