package host

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/internal/environ"
)

// A Script is the command that a peer trains with.
type Script struct {
	Command []string `json:"command"`
	Env     []string `json:"env,omitempty"`     // NAME=VALUE
	Slow    float64  `json:"slow,omitempty"`    // the factor on the duration of its steps
	Memory  int64    `json:"memory,omitempty"`  // bytes of frozen weights that it may keep on its device
	Of      int      `json:"of"`                // the number of the run's peers on its host
	GPU     string   `json:"gpu,omitempty"`     // the only one that it sees
	TryGPU  bool     `json:"try_gpu,omitempty"` // the check tries a GPU with PyTorch
	Attach  bool     `json:"attach,omitempty"`  // trainers attach by themselves
	Seed    uint32   `json:"seed,omitempty"`    // for what the script would choose at random
}

// environment returns the inherited variables, followed by those for the script.
func (s *server) environment(script Script) (environ.List, error) {
	env := s.baseEnvironment(script)
	if venv := s.place.Venv; venv != "" {
		if _, err := os.Stat(filepath.Join(venv, "bin")); err != nil {
			return nil, fmt.Errorf("%s is not a Python environment: add --install, or correct --venv", venv)
		}
		env.Prepend("PATH", filepath.Join(venv, "bin"))
	}
	for _, root := range s.roots {
		env.Prepend("PYTHONPATH", root)
	}
	dir := filepath.Join(s.place.Dir, packageDir)
	if err := s.create(dir); err != nil {
		return nil, err
	}
	if err := env.InstallPackage(dir, s.workDir()); err != nil {
		return nil, err
	}
	if script.Attach {
		env.InstallStartup()
		env.Set(AttachVariable, strings.Join(script.Command, " "))
	}
	for _, name := range []string{SeedVariable, "PYTHONHASHSEED"} {
		if script.Seed != 0 && !env.Has(name) {
			env.Set(name, fmt.Sprint(script.Seed))
		}
	}
	if s.place.Folder == "" {
		env.Set(CopyVariable, s.workDir())
		env.Set(RecordsVariable, string(s.place.runDir()))
	}
	if script.Slow > 1 {
		env.Set(SlowVariable, strconv.FormatFloat(script.Slow, 'g', -1, 64))
	}
	if script.Memory > 0 {
		env.Set(WeightLimitVariable, strconv.FormatInt(script.Memory, 10))
	}
	env.Set(LayerCacheVariable, filepath.Join(filepath.Dir(s.place.Dir), layersDir))
	env.Set(HostPeersVariable, strconv.Itoa(max(script.Of, 1)))
	env.DivideCores(script.Of)
	if script.GPU != "" {
		env.SetGPU(script.GPU)
		env.Set(GPUVariable, script.GPU)
	}
	if script.Of > 1 && !env.Has(groupPort) { // DeepSpeed opens a process group even for one GPU
		env.Set(groupPort, freePort())
	}
	return env, nil
}

// groupPort is the variable with the port on which a process group of PyTorch meets.
const groupPort = "MASTER_PORT"

// freePort returns a port on which nothing listens at the moment.
func freePort() string {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return "29500" // PyTorch's default
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	return port
}

// baseEnvironment returns the variables of the login and of the user's flags. It writes nothing.
func (s *server) baseEnvironment(script Script) environ.List {
	s.login()
	env := environ.ForScript(s.workDir(), script.Env)
	if s.place.Login { // the installer of uv puts it there
		env.Set("PATH", env.Get("PATH")+string(os.PathListSeparator)+filepath.Join(env.Get("HOME"), ".local", "bin"))
	}
	return env
}

func (s *server) gpus(ctx context.Context, script Script) ([]environ.GPU, error) {
	return s.baseEnvironment(script).GPUs(ctx)
}

const (
	// AttachVariable makes trainers attach. It holds the command, whose files the Python package searches for edits.
	AttachVariable = "STARLING_ATTACH"
	// SeedVariable makes the Python package seed the global generators before the script runs.
	SeedVariable = "STARLING_SEED"
	// LossVariable declares the loss of a loop over a DataLoader a mean or a sum over rows.
	LossVariable = "STARLING_LOSS"
	// VerifyVariable makes a script print a record of its first steps, and wait for its end.
	VerifyVariable = "STARLING_VERIFY"
	// GPUVariable names the GPU that the script must keep, whichever it asks for.
	GPUVariable = "STARLING_GPU"
	// CopyVariable names a folder to which no other peer writes.
	CopyVariable = "STARLING_COPY"
	// RecordsVariable names the folder of writesFile and foldersFile.
	RecordsVariable = "STARLING_RECORDS"
)

// These variables are for a model of which the Python package keeps only some layers on the device.
const (
	WeightLimitVariable = "STARLING_WEIGHT_LIMIT" // Script.Memory
	LayerCacheVariable  = "STARLING_LAYER_CACHE"  // the folder for converted layers
	HostPeersVariable   = "STARLING_HOST_PEERS"   // Script.Of
)

// SlowVariable makes the Python package stretch each step by a factor.
const SlowVariable = "STARLING_SLOWDOWN"
