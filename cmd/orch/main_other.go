//go:build !linux

package main

import "orch/internal/child"

// nodeChildren is empty, because agents run on Linux.
var nodeChildren child.Table
