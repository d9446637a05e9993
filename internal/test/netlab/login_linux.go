package netlab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// A Server is a host that users reach with ssh. It runs Debian's sshd and cron with their own processes, mounts and
// users, so that nothing of them reaches the machine. The home directory and the crontab outlast a reboot.
type Server struct {
	*Host
	Home string
	// These apply at the next Boot.
	NoCron  bool
	Setup   string // commands of sh that run first
	Wrapper string // a command that runs sshd

	init *exec.Cmd
}

// bootScript runs in the host's folder, as the first process of its namespaces.
const bootScript = `set -e
mount -t proc none /proc
mount -t tmpfs run /run
mount -t tmpfs shm /dev/shm
mount --bind passwd /etc/passwd
mount --bind spool /var/spool
mkdir /run/sshd
hostname "$1"
%s
%s /usr/sbin/sshd -D -e -f "$PWD/sshd_config" &
wait
`

// loginPath is the PATH of a login.
const loginPath = "/usr/bin:/bin"

const sshdConfig = `HostKey %[1]s/host_key
AuthorizedKeysFile %[2]s
SetEnv PATH=%[3]s TMPDIR=/run
PidFile none
StrictModes no
UsePAM no
LogLevel ERROR
`

// Server makes a host a server for the user of another host, whose folder gets the files ssh_config and known_hosts.
// Its name there is that of the host. It is down until Boot.
func (h *Host) Server(user *Host) *Server {
	h.t.Helper()
	for _, program := range []string{"/usr/sbin/sshd", "/usr/sbin/cron"} {
		if _, err := os.Stat(program); err != nil {
			h.t.Fatalf("%v: install openssh-server and cron", err)
		}
	}
	s := &Server{Host: h, Home: filepath.Join(h.Dir, "home of "+h.Name)}
	key := filepath.Join(user.Dir, "id")
	if _, err := os.Stat(key); err != nil {
		user.run("", "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	}
	s.NewHostKey()
	h.do(func() error {
		return errors.Join(os.Mkdir(s.Home, 0o700), os.MkdirAll(filepath.Join(h.Dir, "spool/cron/crontabs"), 0o700))
	})
	h.append("passwd", fmt.Sprintf("root:*:0:0::%s:/bin/sh\nsshd:*:100:65534::/run/sshd:/bin/false\n", s.Home))
	h.append("authorized_keys", string(user.read("id.pub")))
	user.append("known_hosts", fmt.Sprintf("%s %s", h.IP, h.read("host_key.pub")))
	user.append("ssh_config", fmt.Sprintf("Host %s\n  HostName %s\n  IdentityFile %s\n  IdentityAgent none\n"+
		"  UserKnownHostsFile %s/known_hosts\n", h.Name, h.IP, key, user.Dir))
	h.t.Cleanup(s.Kill)
	return s
}

func (h *Host) append(name, text string) {
	h.t.Helper()
	h.do(func() error {
		file, err := os.OpenFile(filepath.Join(h.Dir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			return err
		}
		_, err = file.WriteString(text)
		return errors.Join(err, file.Close())
	})
}

// NewHostKey replaces the server's key, without telling its user.
func (s *Server) NewHostKey() {
	s.t.Helper()
	s.run("y\n", "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", filepath.Join(s.Dir, "host_key"))
}

// Boot starts the server and waits until it accepts connections.
func (s *Server) Boot() {
	s.t.Helper()
	config := fmt.Sprintf(sshdConfig, s.Dir, filepath.Join(s.Dir, "authorized_keys"), loginPath)
	s.do(func() error { return os.WriteFile(filepath.Join(s.Dir, "sshd_config"), []byte(config), 0o600) })
	setup := s.Setup
	if !s.NoCron {
		setup += "\n/usr/sbin/cron"
	}
	var output strings.Builder
	s.init = exec.Command("sh", "-c", fmt.Sprintf(bootScript, setup, s.Wrapper), "sh", s.Name)
	s.init.Dir, s.init.Env, s.init.Stderr = s.Dir, []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}, &output
	s.init.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS, Unshareflags: syscall.CLONE_NEWNS,
		Pdeathsig: syscall.SIGKILL,
	}
	s.do(s.init.Start)
	s.lab.Wait(s.Name+" has booted", func() error {
		conn, err := s.dial(s.t.Context(), "tcp", "127.0.0.1:22")
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// Kill ends all processes of the server at once, as a power failure does.
func (s *Server) Kill() {
	if s.init == nil || s.init.Process == nil {
		return
	}
	_ = s.init.Process.Kill() // it may have failed to boot
	_ = s.init.Wait()
	if s.t.Failed() {
		s.t.Logf("%s: %s", s.Name, s.init.Stderr)
	}
	s.init = nil
}

// Processes returns the command lines of the server's processes.
func (s *Server) Processes() (commands []string) {
	names, _ := filepath.Glob(fmt.Sprintf("/proc/%d/root/proc/[0-9]*/cmdline", s.init.Process.Pid)) // a valid pattern
	for _, name := range names {
		if text, _ := os.ReadFile(name); len(text) > 0 { // empty if it has ended
			commands = append(commands, strings.ReplaceAll(string(text), "\x00", " "))
		}
	}
	return commands
}

// Crontab returns the crontab of the server's user.
func (s *Server) Crontab() string {
	text, _ := os.ReadFile(filepath.Join(s.Dir, "spool/cron/crontabs/root")) // there may be none
	return string(text)
}

// AdmitOnlySSH makes the server drop all other connections from outside.
func (s *Server) AdmitOnlySSH() {
	s.t.Helper()
	s.run(strings.Replace(firewall, `iifname "eth0"`, `tcp dport 22 accept; iifname "eth0"`, 1), "nft", "-f", "-")
}
