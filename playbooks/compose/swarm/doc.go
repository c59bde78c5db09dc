// Package swarm describes what runs in a Docker Swarm as Compose projects, one a stack, which package compose turns
// into playbooks. It is pure: it reads the JSON that `docker inspect` prints.
package swarm

import "orch/playbooks/compose"

// Cluster is the objects of a Swarm, each as `docker inspect` prints it.
type Cluster struct {
	Services, Networks, Configs, Tasks, Nodes []map[string]any
}

// Alone is the name of the stack for services that belong to none.
const Alone = "services"

// Stack is the services that `docker stack deploy` created together, or those without a stack.
type Stack struct {
	Name     string
	Project  *compose.Project
	Services []Service
	Secrets  []Secret
	Labels   []NodeLabel
	After    []string       // stacks whose networks it joins
	Notes    []compose.Note // what has no counterpart in Compose
}

// Service is what a takeover needs to know of a service.
type Service struct {
	Name         string // in the Swarm
	Writes       bool   // to volumes or folders of its node, which only one task may do
	Ports        []int  // published on all nodes
	HostPorts    []int  // ports that each task has on its node
	Global       bool
	As           string // its name in the playbook's stack
	short        string // its name in the project
	hasLocalData bool   // it has data on its node
	Image        string
	Running      int // tasks
}

// Secret is a secret of the Swarm. Only its tasks know the value.
type Secret struct {
	Name    string
	Service string // that has it, by its name in the Swarm
	Path    string // of its file in the tasks
	Node    string // with such a task, or "" if none runs

	variable string // that has the value instead of a file
	whole    bool   // the variable has nothing else
}

// NodeLabel is a label of a node that a constraint or a preference uses.
type NodeLabel struct{ Node, Name, Value string }

// source stands for the Swarm where Compose would have a file.
const source = "Docker Swarm"
