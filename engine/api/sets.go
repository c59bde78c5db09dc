package api

// CommandSet is the newest command set that this binary knows, as an engine and as an agent. The first change to the
// messages after a release raises it: see since.proto.
const CommandSet = 15
