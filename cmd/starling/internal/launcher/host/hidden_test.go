//go:build linux || darwin

package host

import "testing"

func TestACommandThatHidesTheAgent(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"PYTHONPATH=src python train.py":                             "refused",
		"export PYTHONPATH=$(pwd -P)\ntorchrun \\\n train.py":        "refused",
		"source path.sh && python -m job":                            "refused",
		"PYTHONPATH=. bash inner.sh":                                 "refused",
		"unset PYTHONPATH; python3 train.py":                         "refused",
		"python3 -u -I train.py":                                     "refused",
		"env -i /usr/bin/python3 train.py":                           "refused",
		"docker run --gpus all image python train.py":                "refused",
		"PYTHONPATH=. python prepare.py\npython train.py":            "noted",
		"PYTHONPATH=src python edited.py":                            "noted",
		"export PYTHONPATH=\"src:${PYTHONPATH:-}\"\npython train.py": "",
		"# PYTHONPATH=src python train.py\npython train.py -E 3":     "",
		"bash path.sh\npython train.py":                              "",
		"sudo nvidia-smi -pm 1\nuv run train.py":                     "",
		"conda run -n torch python train.py":                         "",
	} {
		dir := t.TempDir()
		write(t, dir, "job.sh", script, "path.sh", "export PYTHONPATH=src", "inner.sh", "python train.py",
			"edited.py", "import starling")
		notes, err := checkVisible(dir, []string{"bash", "job.sh"})
		if (err != nil) != (want == "refused") || (len(notes) > 0) != (want == "noted") {
			t.Errorf("%q: got %q and %v, want %q", script, notes, err, want)
		}
	}
}
