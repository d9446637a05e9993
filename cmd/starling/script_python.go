package main

// This file converts between worker.python and the variables that the Python package reads. A host of starling run
// sets those variables for its agent. An invitation passes them on as worker.python, because it may set no variable.

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/config"
)

const hashSeedVariable = "PYTHONHASHSEED"

// scriptEnvironment returns the variables with which the agent starts its script.
func scriptEnvironment(c *node.Config) environ.List {
	env := environ.List(os.Environ())
	for name, value := range c.Worker.Env {
		env.Set(name, value)
	}
	return env
}

// withInheritedPython returns a copy of c whose worker.python describes the variables from starling run, if it has any.
func withInheritedPython(c *node.Config) *node.Config {
	env := scriptEnvironment(c)
	if c.Worker.Kind != config.KindExec || !env.Has(host.AttachVariable) && !env.Has(host.SeedVariable) {
		return c
	}
	copied := *c
	copied.Worker.Python = config.Python{Seed: env.Get(host.SeedVariable), HashSeed: env.Get(hashSeedVariable)}
	if env.Get(host.AttachVariable) != "" {
		copied.Worker.Python.Attach = true
		copied.Worker.Python.Loss = env.Get(host.LossVariable)
	}
	return &copied
}

// checkDeclaredLoss refuses a loop with a declared loss if the peers that c awaits cannot share their batches.
func checkDeclaredLoss(c *node.Config) error {
	if c.Worker.Python.Loss == "" {
		return nil
	}
	if why := launcher.NoSharing(c, c.Train.MinPeers); why != "" {
		return usage("worker.python.loss needs peers that share their batches, but %s", why)
	}
	return nil
}

// preparePython adds the variables for worker.python to worker.env. It writes the package beside the identity key.
func preparePython(c *node.Config) error {
	python := c.Worker.Python
	if c.Worker.Kind != config.KindExec || python == (config.Python{}) {
		return nil
	}
	given := c.Worker.Env
	added := map[string]string{}
	for name, value := range map[string]string{
		host.LossVariable: python.Loss, host.SeedVariable: python.Seed, hashSeedVariable: python.HashSeed,
	} {
		if value = cmp.Or(given[name], value); value != "" {
			added[name] = value
		}
	}
	if python.Attach {
		path, err := installPackage(c)
		if err != nil {
			return exit{exitcode.Storage, fmt.Errorf("write the Python package for worker.python.attach: %w", err)}
		}
		added["PYTHONPATH"] = path
		added[host.AttachVariable] = strings.Join(c.Worker.Command, " ")
	}
	c.Worker.Env = map[string]string{}
	maps.Copy(c.Worker.Env, given)
	maps.Copy(c.Worker.Env, added)
	return nil
}

// installPackage returns the PYTHONPATH with which the script attaches by itself.
func installPackage(c *node.Config) (string, error) {
	workDir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	dir, err := filepath.Abs(string(c.Identity.KeyFile) + ".python")
	if err != nil {
		return "", err
	}
	env := scriptEnvironment(c)
	if err := env.InstallPackage(dir, workDir); err != nil {
		return "", err
	}
	env.InstallStartup()
	return env.Get("PYTHONPATH"), nil
}
