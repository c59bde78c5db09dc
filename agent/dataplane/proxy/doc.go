// Package proxy is the process that serves a node's published ports, its relay and its DNS
// server. It is separate from the agent, so that it continues while the agent restarts or
// isn't running at all. The agent's side (Proxy) starts the process and sends it its
// configuration; the process's side (Main) combines ingress, relay and DNS.
//
// A proxy process of another version is replaced without a pause: its successor gets its
// listening sockets, and it ends with its last connection. So there may be several, of which
// one listens. Each has a number, after which its sockets in the node's proxy folder are named.
//
// A process that hangs is replaced, too. Its successor copies the listening sockets, which needs
// the permission to trace it (root has it). When the process answers again, it retires and goes on
// with its open connections.
//
// A process is retired once it has stopped listening. To admit it is to give it the node's credentials. The relay
// carries connections to tasks on other nodes, while the mesh relay forwards datagrams between nodes behind NAT. The
// API and the data folder call the proxy process "carrier".
package proxy

import (
	"crypto/tls"
	"fmt"
	"strconv"
	"strings"

	"orch/engine/api"
)

// Folder is the name of the proxy's folder in the data folder. Processes of earlier versions are found there.
const Folder = "carrier"

// accessFile is the name of the access log in the proxy's folder. All processes of the node write to it.
const accessFile = "access.log"

// Wallet holds the credentials for connections to other nodes.
type Wallet interface {
	// Admit replaces the credentials.
	Admit(*api.Admission) error
	Server() *tls.Config
	Client(node string) *tls.Config
	// Node returns the id of the node at the other end, or "" if it isn't a node.
	Node(*tls.ConnectionState) string
}

// Each proxy process has two sockets: one for requests, and one that hands over its listening sockets.
func requestSocket(number int) string { return fmt.Sprintf("%d.sock", number) }
func handoffSocket(number int) string { return fmt.Sprintf("%d.give", number) }

// lockFile is locked by the process that has a number.
func lockFile(number int) string { return fmt.Sprintf("%d.lock", number) }

// numbered returns the number of the process whose request socket has this name; ok is false if it isn't one.
func numbered(name string) (number int, ok bool) {
	text, is := strings.CutSuffix(name, ".sock")
	number, err := strconv.Atoi(text)
	return number, is && err == nil && number > 0
}

// url stands for the process in requests over its socket.
const url = "http://proxy"
