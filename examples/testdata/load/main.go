// Command load uses the configuration loaders as another module would.
package main

import (
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
)

func main() {
	files, err := settings.Open("testdata/load/agent.yaml")
	if err != nil {
		log.Fatal(err)
	}
	c, document, err := node.Load(settings.Sources{Files: files, Set: []string{"train.lr=0.05"}})
	if err != nil {
		log.Fatal(err)
	}
	c.Train.Stop = settings.Stop{Time: settings.Duration(time.Minute)}
	c.Data.Partitions = []settings.Partition{{OnlyClasses: []settings.Word{"7"}}, {}}
	fmt.Println(c.Run, c.Train.LR, document.Origin("run"), c.Validate())

	var problems settings.Problems
	if _, _, err := node.Load(settings.Sources{Files: files, Set: []string{"train.lr=0"}}); errors.As(err, &problems) {
		fmt.Println(problems[0].Path)
	}

	manifest, err := testnet.Load(settings.Sources{
		Set: []string{"version=1", "name=five", "peers.count=5", "train.stop.time=1s"},
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(manifest.Name, manifest.Graph().N())
}
