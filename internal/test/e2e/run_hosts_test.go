//go:build linux || darwin

package e2e

import (
	"archive/zip"
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// rented starts train.py on hosts.
func (w *workplace) rented(flags string) runCommand { return w.train("--no-boot " + flags) }

func (w *workplace) home(host string) string { return filepath.Join(w.bin, "homes", host) }

func TestRunResumesOnOtherHosts(t *testing.T) {
	testkit.Long(t)
	w := newWorkplace(t)
	w.write(w.hold(), "")
	w.write("train.py", strings.Replace(lineScript, "        x = ",
		"        if step < 500 and 'a' not in os.getcwd().split('/'): sys.exit('it has begun anew')\n        x = ", 1))
	w.rented("--hosts a --peers 2 --no-backup --detach").finish(0)
	w.start("logs", "--follow").await(`^held`)
	w.start("stop").finish(0)

	// The host has another port.
	if err := os.Rename(w.home("a"), w.home("b")); err != nil {
		t.Fatal(err)
	}
	w.rented("--hosts empty --resume").finish(exitUsage, `neither these hosts nor this machine has a checkpoint`)
	run := w.rented("--hosts b --resume").await(`^found +the files of a-\d on b`).await(`^backup `)
	run.Process.Kill()
	agent := w.seen("b").Agent
	if err := os.Rename(w.home("b"), w.home("destroyed")); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the agent has ended", func() bool { return syscall.Kill(agent, 0) != nil })

	w.start("fetch").finish(0, `^model +model.safetensors .*a checkpoint of launcher`)
	run = w.rented("--hosts c,empty --resume").await(`^restoring +the checkpoint of step [6-9]\d\d from launcher to c`)
	run.await(`^empty +training`)
	os.Remove(w.hold())
	run.finish(0, `^finished +c, empty$`, `^model +model.safetensors .*the same on all peers$`)
	if run.has("begun anew|incomplete") == nil {
		t.Error(run.output())
	}
}

// writeWheel writes a distribution with one empty module.
func (w *workplace) writeWheel(name string) {
	var content bytes.Buffer
	wheel, info := zip.NewWriter(&content), name+"-1.dist-info/"
	for file, text := range map[string]string{
		name + ".py": "", info + "RECORD": "", info + "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n",
		info + "METADATA": "Metadata-Version: 2.1\nName: " + name + "\nVersion: 1\n",
	} {
		out, _ := wheel.Create(file)
		io.WriteString(out, text)
	}
	wheel.Close()
	w.write("wheels/"+name+"-1-py3-none-any.whl", content.String())
}

func TestRunPreparesAHost(t *testing.T) {
	testkit.Long(t)
	w := newWorkplace(t)
	python := testkit.Python(t, "numpy", "pip")
	testkit.WriteProgram(t, w.bin+"/nvidia-smi",
		"#!/bin/sh\necho 0, L4, 23034, 20000; echo 1, L4, 23034, 1; echo 2, L4, 23034, 1\n")
	w.write(w.home("a")+"/.profile", "unset CUDA_VISIBLE_DEVICES\nexport HF_HOME=/scratch PYTHONPATH=$HOME/clone "+
		"PIP_NO_INDEX=1 PIP_FIND_LINKS=wheels PATH="+w.bin+":"+filepath.Dir(python)+":/usr/bin:/bin\n")
	w.write(w.home("a")+"/clone/study/__init__.py", "raise ImportError('the old code')\n")
	w.write(w.home("a")+"/clone/torch.py", "__version__ = '2'\ndef ones(*_, **__): raise RuntimeError('old driver')\n")
	w.write("src/study/__init__.py", "")
	w.write("pyproject.toml", "[project]\nname = 'study'\ndependencies = ['needed', 'starling-mesh']\n")
	w.write("train.py", "import needed, study\n"+lineScript)
	w.writeWheel("needed")
	launch := func(flags string) runCommand {
		return w.start(strings.Fields("--hosts=a --http= --no-boot " + flags + " -- python3 train.py")...)
	}
	launch("").finish(exitUsage, `cannot import needed .*--install`, `^gpus +a: 3 x L4 \(22 GiB\); in use: 0$`,
		`another program uses GPU 0`, `2 of its free GPUs may stay idle`)
	run := launch("--install --peers gpus")
	run.finish(0, `^installing +a-1: `, `^finished +a-1, a-2$`, `PyTorch 2 cannot use its GPUs \(old driver\)`)
	if n := strings.Count(run.output(), "\ninstalled "); n != 1 {
		t.Errorf("it has installed %d times", n)
	}
	if env := w.seen("a-2").Env; env["CUDA_VISIBLE_DEVICES"] != "2" || env["HF_HOME"] != "/scratch" {
		t.Errorf("the script has the GPU %q and HF_HOME=%q", env["CUDA_VISIBLE_DEVICES"], env["HF_HOME"])
	}
	w.write("requirements.txt", "starling-mesh\nnone-such\n")
	launch("--install").finish(exitUsage, `--install has failed`, `No matching distribution found for none-such`)
}

func TestRunShowsTheTroubleOfEveryPeer(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	w.write(w.hold(), "")
	w.write("train.py", strings.Replace(lineScript, `            print("held")`,
		`            if mesh.name == "peer-2" and not os.path.exists("crashed"):
                open("crashed", "w").close()
                import logging
                logging.getLogger("starling").warning("a doubt")
                raise MemoryError("2 GB")`, 1))
	run := w.start("--peers=2", "--http=127.0.0.1:0", "--", w.python, "train.py")
	run.await(`^warning +peer-2: a doubt$`).await(`^warning +peer-2: its script has crashed .*MemoryError: 2 GB$`)
	url := regexp.MustCompile(`http://\S+`).FindString(run.output())
	response, err := http.Get(url + "/dashboard/files/troubles.json")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); !bytes.Contains(text, []byte("MemoryError: 2 GB")) {
		t.Errorf("the dashboard has %s", text)
	}
	os.Remove(w.hold())
	run.finish(0, `^trouble +peer-2 has failed during the run \(restarts: 1\).*MemoryError: 2 GB$`)
}

func TestRunShowsWhyPeersRefuseEachOther(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	w.write("train.py", strings.Replace(lineScript, "np.zeros(4,", `np.zeros(4 + ("peer-2" in os.getcwd()),`, 1))
	w.train("--peers 2").finish(exitWorker, `they refuse each other\npeer-\d: .*model`)
}

func TestRunShowsTheAnswerOfAGateway(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	testkit.WriteProgram(t, w.bin+"/ssh", "#!/bin/sh\necho A terminal is required.\n")
	w.rented("--hosts a").finish(exitUsage, `a: it runs no commands of sh, and answers "A terminal is required."`)
}
