package main

import (
	"reflect"
	"slices"
	"strings"

	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

// builtinKeys lists the settings that only a built-in model reads, apart from most of train.task.
var builtinKeys = []string{
	"train.task.dataset", "train.task.batch", "train.lr", "train.lr_schedule", "train.momentum", "train.weight_decay",
}

// isBuiltinKey reports whether a script ignores a setting.
func isBuiltinKey(key string) bool { return slices.Contains(builtinKeys, key) }

// choosesTask reports whether a configuration asks for a built-in model, instead of getting the default one.
func choosesTask(c *node.Config) bool {
	return !reflect.DeepEqual(c.Train.Task, config.Default().Train.Task)
}

// explainTask says so if the agent trains something else than its user may expect: the digits, because nothing else
// was named, or a script, which ignores the settings of a built-in model.
func (u *up) explainTask(c *node.Config, say func(string, ...any)) {
	if c.Worker.Kind == config.KindBuiltin {
		if !choosesTask(c) && c.Testnet == nil {
			say("example    no script was given, so this peer trains the built-in digits; to train your own model: "+
				"%s -- python3 train.py", u.command("exec", "--fresh"))
		}
		return
	}
	defaults := config.Default()
	ignored := slices.DeleteFunc(slices.Clone(builtinKeys), func(key string) bool {
		value, _ := settings.Get(c, defaults, key)
		usual, _ := settings.Get(defaults, defaults, key)
		return reflect.DeepEqual(value, usual)
	})
	if len(ignored) > 0 {
		say("ignored    %s: the script chooses its own data, batch size and optimizer", strings.Join(ignored, ", "))
	}
}
