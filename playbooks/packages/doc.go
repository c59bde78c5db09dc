// Package packages decides which packages a folder of playbooks needs, and whether their files are the expected ones.
//
// orch.mod.star declares what a package is and needs, in the manner of Bazel's MODULE.bazel:
//
//	module("acme", version = "1.4.0", orch = "0.1")
//	package("base", version = "1.2.0", source = "https://github.com/acme/base.git")
//
// A package's name is its identity: a build has one version of it. As for Go's modules, that is the newest of those
// that the packages need, and no newer one. orch.sum pins each selected package and each of its files.
//
// All functions only depend on their arguments. They may be called from any goroutine; a File may not be changed while
// others read it.
package packages
