package main

import (
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/local"
)

// runtimes returns the testnet runtimes by name.
func runtimes() map[testnet.RuntimeName]testnet.Runtime {
	return map[testnet.RuntimeName]testnet.Runtime{
		testnet.VirtualTime: testnet.Virtual{},
		testnet.InProcess:   local.InProcess{},
		testnet.Processes:   local.Processes{},
	}
}
