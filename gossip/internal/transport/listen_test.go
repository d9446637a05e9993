package transport

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
)

func TestListenErrorsOfEverySystemGetAdvice(t *testing.T) {
	t.Parallel()
	for code, want := range map[syscall.Errno]string{
		syscall.EADDRINUSE: "use another port", 10048: "use another port",
		syscall.EADDRNOTAVAIL: "no such address", 10049: "no such address",
		syscall.EACCES: "above 1023", 10013: "excludedportrange",
	} {
		for _, err := range []error{fmt.Errorf("bind: %w", code), errors.New("bind: " + code.Error())} {
			if got := explainListen(err); !strings.Contains(got.Error(), want) {
				t.Errorf("%v: got %v, want %s", err, got, want)
			}
		}
	}
	if other := syscall.EMFILE; !errors.Is(explainListen(other), other) {
		t.Errorf("%v became %v", other, explainListen(other))
	}
}
