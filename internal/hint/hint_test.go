package hint

import "testing"

func TestQuote(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"linux", "runs/größe-1.yaml", "runs/größe-1.yaml"},
		{"linux", "train.lr=0.1", "train.lr=0.1"},
		{"linux", "it's", `'it'\''s'`},
		{"linux", "=ls", "'=ls'"},
		{"windows", `C:\runs\a.yaml`, `C:\runs\a.yaml`},
		{"windows", `C:\my runs`, `"C:\my runs"`},
		{"windows", "a,b", `"a,b"`},
	} {
		if got := quote(c[1], c[0]); got != c[2] {
			t.Errorf("%s: got %s, want %s", c[0], got, c[2])
		}
	}
}
