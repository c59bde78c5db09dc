package main

import _ "embed"

// The go command reports this missing file before it compiles anything, so its name is the only error on Windows.
//
//go:embed "orch needs WSL on Windows - build it there, or with GOOS=linux"
var needsWSL string
