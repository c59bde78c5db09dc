// Package cluster writes the cluster's state and images to backup targets, and reads them back. The leader does that
// work itself (Loop); package backup decides when, and ends the runs.
//
// A backup is one restic snapshot with these files:
//
//	state.age   what package store/backup writes, encrypted by age with the repository's password as its passphrase
//	layers/     the layers of all stored images, as package layerfile keeps them
//	lost.txt    the diff ids of the layers that no engine had, if there were any
//
// restic reads a folder, so the state has to lie on the disk for a while. It holds the data key, which autolock
// promises to keep off the disk: hence the encryption. The layers are hard links, which cost neither space nor time.
//
// A layer that is lost doesn't fail a backup. Nothing could add it, and without the state no volume comes back.
package cluster
