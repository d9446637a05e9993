package protocol

import "testing"

func TestValidCoverages(t *testing.T) {
	for c, want := range map[Coverage]bool{
		{}:                                   false,
		{Samples: 9}:                         false,
		{Samples: 9, Parts: 9}:               true,
		{Samples: 9, Parts: MaxParts + 1}:    false,
		{Samples: MaxPosition + 1, Parts: 9}: false,
		{Samples: 9, Parts: 9, Missing: "\xff\x01"}: true,
		{Samples: 9, Parts: 9, Missing: "\xff\x02"}: false,
		{Samples: 9, Parts: 9, Missing: "\xff\x00"}: false,
	} {
		if c.Valid() != want {
			t.Errorf("%+v: valid is %v", c, !want)
		}
	}
}

func TestAPartIsMissingIfBothLackIt(t *testing.T) {
	for _, c := range []struct {
		a, b, want PartSet
		share      float64
	}{
		{"\xff\xff", "\x80\x81", "\x80\x81", 3.0 / 16},
		{"\x0f\x01", "\x3c\x02", "\x0c", 2.0 / 16},
		{"\xff\xff", "", "", 0},
	} {
		a := Coverage{Samples: 16, Parts: 16, Missing: c.a}
		b := Coverage{Samples: 16, Parts: 16, Missing: c.b}
		if got := a.With(b); got.Missing != c.want || got != b.With(a) || got.MissingShare() != c.share {
			t.Errorf("%x and %x give %x", c.a, c.b, got.Missing)
		}
	}
}

func TestASetOfPartsIsHexadecimal(t *testing.T) {
	var s PartSet
	if err := s.UnmarshalText([]byte("00f000")); err != nil || s != "\x00\xf0" {
		t.Errorf("%q, %v", s, err)
	}
	if s.UnmarshalText([]byte("f")) == nil {
		t.Error("half a byte is accepted")
	}
}
