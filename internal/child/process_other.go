//go:build !linux

package child

import "syscall"

// dieWithParent asks for nothing, because only Linux signals the death of a parent.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
