// Package guarded tests in the simulator whether orch tells good releases from bad ones by their requests. The
// strategy, the control loop, the proxies' ledgers and splits, the judge and the nodes' symptoms are the real ones.
// Clients, tasks and the network between them are simulated, one request at a time.
//
// TestRatesAndFaults prints the tables in docs/performance.md:
//
//	go test ./cmd/e2e/guarded -run TestRatesAndFaults -v -timeout 0 -releases 1000
package guarded
