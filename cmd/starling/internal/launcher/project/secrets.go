package project

import "regexp"

var (
	// secretName matches the usual names of files with keys, tokens or passwords, but not those of source code.
	secretName = regexp.MustCompile(`(?i)(^|/)(` +
		`\.env(rc|[._-][^/]*)?|[._]netrc|\.(pypirc|npmrc|pgpass|s3cfg|git-credentials)|kaggle\.json|rclone\.conf|` +
		`\.kube/config|\.docker/config\.json|id_(rsa|dsa|ecdsa|ed25519)|[^/]*\.(env|pem|key|p12|pfx|ppk|keytab)|` +
		`([^/]*[._-])?(secrets?|credentials?|passwords?|token|api[_-]?keys?|service[_-]?account)` +
		`(\.(txt|json|ya?ml|toml|ini|cfg|csv))?)$`)
	templateName = regexp.MustCompile(`(?i)[._-](example|sample|template)$`)
)

// Secrets returns the selected files whose names suggest that they hold secrets.
func (l *List) Secrets() (names []string) {
	for _, f := range l.Files {
		if f.Size > 0 && secretName.MatchString(f.Path) && !templateName.MatchString(f.Path) {
			names = append(names, f.Path)
		}
	}
	return names
}
