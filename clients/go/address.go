package changewell

import (
	"encoding/base64"
	"encoding/hex"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"strings"
)

// address is the URL of a node.
type address struct {
	base          string // has no credentials and no trailing slash
	authorization string // the credentials of the URL as a header
	clusterID     string // the cluster that has reported a learnt address; empty for a configured URL
}

// All client libraries accept the same URLs. The package url would refuse many passwords.
var (
	urlPattern    = regexp.MustCompile(`^(?i)(https?):/*(?:([^/?#]*)@)?(\[[^]]+]|[^][\s:/?#@]+)(:\d+)?(/[^?#]*)?([?#].*)?$`)
	shortIPv4     = regexp.MustCompile(`^(\d+)\.(\d+)$`)
	percentEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)
)

func parseAddress(text string) (address, error) {
	withoutCredentials := text[strings.LastIndex(text, "@")+1:]
	invalid := errorf("INVALID_OPTION", "Invalid URL: %s. Example: https://cw-1.example:9000", withoutCredentials)
	parts := urlPattern.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil {
		return address{}, invalid
	}
	scheme, credentials, host, port, prefix := parts[1], parts[2], parts[3], parts[4], parts[5]
	if host[0] != '[' {
		host = shortIPv4.ReplaceAllString(strings.ToLower(host), "$1.0.0.$2")
	} else if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err != nil {
		return address{}, invalid
	}
	result := address{base: (&url.URL{Scheme: strings.ToLower(scheme), Host: host + port}).String()}
	for segment := range strings.SplitSeq(path.Clean("/"+prefix), "/") {
		if segment != "" {
			result.base += "/" + url.PathEscape(unescape(segment))
		}
	}
	if credentials != "" {
		user, password, _ := strings.Cut(credentials, ":")
		result.authorization = basicAuthorization(unescape(user + ":" + password))
	}
	return result, nil
}

func basicAuthorization(userAndPassword string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(userAndPassword))
}

// unescape keeps a percent sign that starts no escape.
func unescape(text string) string {
	return percentEscape.ReplaceAllStringFunc(text, func(escape string) string {
		decoded, _ := hex.DecodeString(escape[1:])
		return string(decoded)
	})
}
