package observe

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPasswordMeansWhatWasTyped(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "password")
	for content, cause := range map[string]string{
		"grün\n": "", "\ufeffgrün\r\n": "", "grün\rcaf\xe9": "", "\xff\xfeg\x00r\x00\xfc\x00n\x00\r\x00\n\x00": "",
		"\x00g\x00r\x00\xfc\x00n": "", "gr\xfcn": "Windows-1252", "{\\rtf1 grün}": "rich text", "\xff\xfe": "empty",
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readPassword(path)
		if cause == "" && got != "grün" || cause != "" && (err == nil || !strings.Contains(err.Error(), cause)) {
			t.Errorf("%q: got %q, %v", content, got, err)
		}
	}
}
