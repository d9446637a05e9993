package project

import (
	"slices"
	"strings"
	"testing"
)

func TestNamesOfSecrets(t *testing.T) {
	t.Parallel()
	secrets := strings.Fields(".env conf/.env.local .aws/credentials hf_token.txt deploy.pem id_ed25519 secrets.yaml")
	others := strings.Fields(".env.example tokenizer.json added_tokens.json token.py id_ed25519.pub environment.yml")
	var list List
	for _, name := range slices.Concat(secrets, others) {
		list.Files = append(list.Files, File{Path: name, Size: 1})
	}
	if got := list.Secrets(); !slices.Equal(got, secrets) {
		t.Errorf("got %q", got)
	}
}
