package subprocess

import (
	"errors"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"unsafe"
)

// openTerminalLike returns both ends of a pseudoterminal that passes its output unchanged. It has the size of the
// terminal model until closeTo is called.
func openTerminalLike(model *os.File) (from, to *os.File, closeTo func(), err error) {
	var settings syscall.Termios
	if err := ioctl(model, syscall.TCGETS, &settings); err != nil {
		return nil, nil, nil, err
	}
	if from, to, err = openTerminal(); err != nil {
		return nil, nil, nil, err
	}
	settings.Oflag &^= syscall.OPOST // model converts the line ends
	if err := ioctl(to, syscall.TCSETS, &settings); err != nil {
		return nil, nil, nil, errors.Join(err, from.Close(), to.Close())
	}
	resized, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(resized, syscall.SIGWINCH)
	copySize(model, to)
	go func() {
		defer close(done)
		for range resized {
			copySize(model, to)
		}
	}()
	return from, to, func() {
		signal.Stop(resized)
		close(resized)
		<-done
		_ = to.Close() // this process has written nothing
	}, nil
}

func copySize(from, to *os.File) {
	var size [4]uint16 // struct winsize
	if ioctl(from, syscall.TIOCGWINSZ, &size) == nil {
		_ = ioctl(to, syscall.TIOCSWINSZ, &size) // programs have a default size
	}
}

// openTerminal creates a pseudoterminal. What a program writes to terminal can be read from screen.
func openTerminal() (screen, terminal *os.File, err error) {
	if screen, err = os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0); err != nil {
		return nil, nil, err
	}
	var number, locked uint32
	if err = ioctl(screen, syscall.TIOCGPTN, &number); err == nil {
		err = ioctl(screen, syscall.TIOCSPTLCK, &locked)
	}
	if err == nil {
		terminal, err = os.OpenFile("/dev/pts/"+strconv.Itoa(int(number)), os.O_RDWR|syscall.O_NOCTTY, 0)
	}
	if err != nil {
		return nil, nil, errors.Join(err, screen.Close())
	}
	return screen, terminal, nil
}

func ioctl[T any](file *os.File, request uintptr, argument *T) error {
	//nolint:gosec // the request determines the size of the argument
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, file.Fd(), request, uintptr(unsafe.Pointer(argument)))
	if errno != 0 {
		return errno
	}
	return nil
}
