// Package netlab runs agents on hosts, behind home routers and across a small internet, all made of Linux network
// namespaces. It needs root, /dev/net/tun and the programs ip, tc, nft and conntrack. The tests of starling run also
// need ssh, sshd, cron and Python with NumPy.
//
// No namespace has an interface to the machine's own network. Each belongs to one thread of the test process and has
// no name, so labs can run in parallel, and the kernel removes the namespaces and kills the agents however that
// process ends. To inspect a host during a test, pass the process ID of its agent to nsenter -n -t.
//
// The scenarios have the build tag netns. make networks runs them all, and this runs one:
//
//	go test -tags netns ./internal/test/netlab -v -run TestRecovery/sleep
//
// TestSoak runs only under make launcher-soak. It also needs a Python with PyTorch, transformers and peft.
//
// The tests build cmd/starling, unless the variable NETLAB_STARLING holds the absolute path of another binary.
package netlab
