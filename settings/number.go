package settings

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

var (
	decimalForm = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?$`)
	underscored = regexp.MustCompile(`^[^_]*\d(_\d+)+[^_]*$`)
	leadingZero = regexp.MustCompile(`^[-+]?0\d`)
	// thousandsPoint matches what is a thousand times larger where the point separates thousands.
	thousandsPoint = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}\.\d{3}$`)
	grouped        = regexp.MustCompile(`^[-+]?\d{1,3}([\s.']\d{3})+$`)
)

// setNumber parses text into v, which is an integer or a float. An integer may have a fraction or an exponent if its
// value is whole. In the error, a hint follows "; ".
func setNumber(v reflect.Value, n *node) error {
	text := strings.TrimSpace(n.text)
	if underscored.MatchString(text) {
		text = strings.ReplaceAll(text, "_", "")
	}
	x, err := strconv.ParseFloat(text, 64)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return errors.New(text + " is out of range")
	case err != nil, !v.CanFloat() && !decimalForm.MatchString(text):
		return notNumber(v, n)
	case math.IsInf(x, 0) || math.IsNaN(x):
		return errors.New(text + " is not a finite number")
	case leadingZero.MatchString(text):
		return errors.New(text + " begins with a 0, which YAML reads as octal: leave the 0 out")
	case v.CanFloat() && v.OverflowFloat(x):
		return errors.New(text + " is out of range")
	case v.CanFloat():
		v.SetFloat(x)
		return nil
	case thousandsPoint.MatchString(text):
		return fmt.Errorf("%s is %v with a decimal point and %s with a thousands separator; write the whole number "+
			"without a point", text, x, strings.Replace(text, ".", "", 1))
	case x == 0 && strings.ContainsAny(text, "eE"): // may have underflowed, which is slow to compute exactly
		if mantissa, _, _ := strings.Cut(strings.ToLower(text), "e"); strings.ContainsAny(mantissa, "123456789") {
			return notNumber(v, n)
		}
		text = "0"
	}
	return setInteger(v, n, text)
}

func setInteger(v reflect.Value, n *node, text string) error {
	exact, ok := new(big.Rat).SetString(text)
	if !ok || !exact.IsInt() || v.CanUint() && exact.Sign() < 0 {
		return notNumber(v, n)
	}
	switch i := exact.Num(); {
	case v.CanUint() && i.IsUint64() && !v.OverflowUint(i.Uint64()):
		v.SetUint(i.Uint64())
	case v.CanInt() && i.IsInt64() && !v.OverflowInt(i.Int64()):
		v.SetInt(i.Int64())
	default:
		return errors.New(text + " is out of range")
	}
	return nil
}

func notNumber(v reflect.Value, n *node) error {
	want, hint := "a whole number", ""
	if v.CanUint() {
		want += " of at least 0"
	} else if v.CanFloat() {
		want = "a number"
	}
	var fraction Percent
	if grouped.MatchString(n.text) {
		hint = "; leave the thousands separators out"
	} else if v.CanFloat() && fraction.UnmarshalText([]byte(n.text)) == nil {
		hint = fmt.Sprintf("; write %.12g", float64(fraction))
	}
	return fmt.Errorf("expected %s, got %s%s", want, quoted(n), hint)
}
