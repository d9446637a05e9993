//go:build linux && netns

package netlab

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

var agentDir = sync.OnceValue(func() string {
	program, _ := os.ReadFile(binary)
	return fmt.Sprintf(".starling/agents/%.8x", sha256.Sum256(program))
})

// boot starts servers that have the agent already, which saves its copy.
func (p *laptop) boot() {
	for _, s := range p.servers {
		dir := filepath.Join(s.Home, agentDir())
		p.do(func() error { return errors.Join(os.MkdirAll(dir, 0o700), os.Symlink(binary, dir+"/starling")) })
		s.Boot()
	}
}

// isolate leaves a server only ssh, and the TCP connections that it opens.
func (s *Server) isolate() {
	s.AdmitOnlySSH()
	s.run("table inet no_udp { chain in { type filter hook input priority 0; meta l4proto udp drop; }; }\n",
		"nft", "-f", "-")
}

// complete lets a run finish, and checks its model.
func (p *laptop) complete(t *testing.T, c terminal, patterns ...string) {
	t.Helper()
	p.append("gate", "")
	p.finish(c, 0, patterns...)
	checkLine(t, filepath.Join(p.project, "model.safetensors"))
	p.checkIdle()
}

const oneModel = `the same on all peers$`

func TestLauncherPassesFirewallsWithUDP(t *testing.T) {
	p := newLaptop(t, "a", "b")
	for _, s := range p.servers {
		s.AdmitOnlySSH()
	}
	p.boot()
	p.finish(p.launch("a,b", "--detach"), 0, `^path +a and b: directly over UDP`)
	p.lab.Wait("they link without the launcher", matches(p.servers[0].log, `^joined +b`, 1))
	p.complete(t, p.start("attach"), oneModel)
}

func TestLauncherUsesForwardedPorts(t *testing.T) {
	p := newLaptop(t, "named", "pod", "closed")
	for i, s := range p.servers {
		s.isolate()
		if i < 2 {
			s.run(`insert rule inet firewall input ct status dnat accept
table ip nat { chain in { type nat hook prerouting priority -100; tcp dport 40100 redirect to 4001; }; }
`, "nft", "-f", "-")
		}
	}
	p.servers[1].append("home of pod/.profile",
		fmt.Sprintf("export RUNPOD_PUBLIC_IP=%s RUNPOD_TCP_PORT_4001=40100\n", p.servers[1].IP))
	p.append("hosts", fmt.Sprintf("named address=%s:40100\n", p.servers[0].IP))
	p.boot()
	p.complete(t, p.launch("pod,closed", "--hostfile=../hosts"), oneModel,
		`^path +named and closed: directly over TCP, \d+ Mbit/s`, `^path +pod and closed: directly over TCP`)
}

func TestLauncherCarriesTrafficOverSSH(t *testing.T) {
	p := newLaptop(t, "a", "b", "c")
	for _, s := range p.servers {
		s.isolate()
		s.Setup = "echo DisableForwarding yes >> sshd_config"
	}
	p.boot()
	p.finish(p.launch("a,b", "--detach"), 0, `^path +a and b: over ssh through this machine`, `^warning .*run attach`)
	first := p.start("attach")
	p.lab.Wait("the run is held", matches(p.servers[1].log, `^held`, 1))
	first.Process.Kill()
	second := p.start("attach")
	p.lab.Wait("they link again", matches(p.servers[0].log, `^joined +b again`, 1))
	p.finish(p.start("add", "c"), 0, `^path +b and c: over ssh`)
	p.lab.Wait("the new host has joined", matches(p.servers[2].log, `^held`, 1))
	p.complete(t, second, `^note +this machine must stay on`, `^finished +a, b, c$`, oneModel)
}

func TestLauncherReplacesTheOnlyRelay(t *testing.T) {
	p := newLaptop(t, "a", "b", "open")
	p.servers[0].isolate()
	p.servers[1].isolate()
	p.boot()
	run := p.launch("a,b,open")
	p.lab.Wait("the open host relays", matches(p.servers[0].log, `^joined +b \(relayed`, 1))
	p.lab.Wait("the run is held", matches(p.servers[0].log, `^held`, 1))
	p.servers[2].Kill()
	p.lab.Wait("the others link again", matches(p.servers[0].log, `^joined +b again \(direct`, 1))
	p.complete(t, run, `^path +a and b: through another peer`, `^warning +some hosts reach each other only through open`,
		`^warning +b: it now reaches a only over ssh`, `^model .*from a, b$`)
}

// shadow gives root the password open-sesame.
const shadow = "root:$6$lab$SKi8olSwXALPXliu/3o/6kAh8/t1W.CDoSWXVojmShU" +
	"rzefxClVEKrZ0Xk2U9STqJffXPud9A3GAZ631Smcw51:::::::\n"

func TestLauncherAsksForEachSecondFactorOnce(t *testing.T) {
	p := newLaptop(t, "bastion", "a", "b")
	for _, s := range p.servers[:2] {
		s.append("shadow", shadow)
		s.Setup = `mount --bind shadow /etc/shadow
printf 'PermitRootLogin yes\nAuthenticationMethods publickey,password\n' >> sshd_config`
	}
	p.append("ssh_config", "Host a b\n  ProxyJump bastion\n")
	p.boot()
	p.finish(p.launch("a,b"), 2, `^  b: it refuses the login.*run this command in a terminal$`)

	askpass := filepath.Join(p.Dir, "askpass")
	testkit.WriteProgram(t, askpass, "#!/bin/sh\necho \"$1\" >> \"$0.log\"; echo open-sesame\n")
	p.env = []string{"SSH_ASKPASS=" + askpass, "SSH_ASKPASS_REQUIRE=force"}
	p.finish(p.launch("a,b", "--detach"), 0)
	p.complete(t, p.start("attach"), oneModel)
	if prompts := p.read("askpass.log"); bytes.Count(prompts, []byte("\n")) != 2 {
		t.Errorf("want one prompt for the bastion and one for a, got:\n%s", prompts)
	}
}

func TestLauncherDeliversAModelFromAFullDisk(t *testing.T) {
	p := newLaptop(t, "a")
	p.servers[0].Setup = "mkdir /run/disk; mount -t tmpfs -o size=200m disk /run/disk"
	p.boot()
	p.append("Ada's project/fill.py", "import os\nos.system('cat /dev/zero > /run/disk/downloads')\nimport line\n")
	run := p.start("--hosts=a", "--ssh-config=../ssh_config", "--dir=/run/disk", "--env=GATE="+p.gate(), "--",
		"python3", "fill.py")
	p.lab.Wait("the launcher names the disk", matches(run.output, `^warning +a: its disk is full`, 1))
	p.complete(t, run, `^trouble +a: its disk`)
}
