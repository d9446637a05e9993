package doctest

import (
	"regexp"
	"testing"
)

// TestConfigurationWarningsHaveOneMeaning relies on each warning about a configuration being raised in one place.
func TestConfigurationWarningsHaveOneMeaning(t *testing.T) {
	t.Parallel()
	raised, places := regexp.MustCompile(`"(W0\d\d)[ a-z-]*",`), map[string]string{}
	for name, text := range sources(t, ".go") {
		for _, match := range raised.FindAllStringSubmatch(text, -1) {
			if other, used := places[match[1]]; used {
				t.Errorf("%s and %s both raise %s: give the later warning a new number", other, name, match[1])
			}
			places[match[1]] = name
		}
	}
	if len(places) == 0 {
		t.Error("no file raises a warning about a configuration")
	}
}
