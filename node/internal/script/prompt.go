package script

import (
	"fmt"
	"os"
	"time"

	"github.com/starling-ml/starling/internal/subprocess"
)

// promptNotice is how long a script may have the terminal without a step before the user is told. It is less than the
// time after which the agent warns of a stalled step.
const promptNotice = 15 * time.Second

// shareTerminal lets a script that has just started use the terminal, until release is called. The script keeps the
// terminal from a read to the end of its step.
func (s *Supervisor) shareTerminal(child *subprocess.Child) (release func()) {
	terminal, err := subprocess.ShareTerminal(child, func() {
		s.sayBelowPrompt("trainer    %s waits for the terminal: bring the agent to the foreground with fg", s)
	})
	if err != nil {
		s.say("trainer    %s cannot read the terminal: %v", s, err)
	}
	s.terminal.Store(terminal)
	stop := make(chan struct{})
	if terminal != nil && s.listener() != nil { // only the agent sees the steps
		go s.explainPrompts(terminal, stop)
	}
	return func() {
		close(stop)
		s.interrupted = terminal.Close()
	}
}

// explainPrompts tells the user of each long wait that may be a prompt.
func (s *Supervisor) explainPrompts(terminal *subprocess.Terminal, stop <-chan struct{}) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	patience := promptNotice
	if timeout := s.config.Timeout.Std(); timeout > 0 {
		patience = min(patience, timeout/2)
	}
	var told time.Time
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		if lent := terminal.Lent(); !lent.IsZero() && !lent.Equal(told) && time.Since(lent) > patience {
			told = lent
			s.sayBelowPrompt("trainer    %s has not trained since it read the terminal: it may wait for your answer", s)
		}
	}
}

// sayBelowPrompt keeps the script's unfinished line, which the console would erase like a progress bar.
func (s *Supervisor) sayBelowPrompt(format string, args ...any) {
	fmt.Fprintln(os.Stderr)
	s.say(format, args...)
}
