package local

import (
	"context"

	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/testnet"
)

// disconnected is a network whose peers never connect.
type disconnected struct{ peers int }

func (l disconnected) statuses(context.Context) []*node.Standing {
	all := make([]*node.Standing, l.peers)
	for i := range all {
		all[i] = &node.Standing{}
	}
	return all
}

func (disconnected) act(context.Context, testnet.Action) error { return nil }
func (disconnected) failed() <-chan error                      { return nil }
func (disconnected) stop() error                               { return nil }
