package changewell

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const connectTimeout = 30 * time.Second

// Connect is like [Open], but takes the options that are not set from the environment variables
// of the command changewell:
//
//   - URLs: CHANGEWELL_URL, with commas; the default is http://localhost:9000
//   - Token and TokenFile: CHANGEWELL_TOKEN, CHANGEWELL_TOKEN_FILE or CHANGEWELL_USER
//   - CAFile: CHANGEWELL_CALL_CA
//   - CertFile and KeyFile: CHANGEWELL_CALL_CERT and CHANGEWELL_CALL_KEY
//   - Folder: a subfolder of CHANGEWELL_CACHE, or of ~/.cache/changewell; see Options.NoFolder
//
// The replica inherits, unless Options.NoInherit is set. If ctx has no deadline and there is
// no copy on disk, Connect waits at most 30 seconds for a node.
func Connect(ctx context.Context, options Options) (*Replica, error) {
	if options.NoInherit && (options.Inherit || options.Rings != "") || options.NoFolder && options.Folder != "" {
		return nil, errorf("INVALID_OPTION", "NoInherit excludes Inherit and Rings, and NoFolder excludes Folder.")
	}
	options.Inherit = !options.NoInherit
	if options.Getenv == nil {
		options.Getenv = os.Getenv
	}
	for _, complete := range []func(*Options) error{completeURLs, completeToken, completeCA, completeCertificate, completeFolder} {
		if err := complete(&options); err != nil {
			return nil, err
		}
	}
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, connectTimeout)
		defer cancel()
	}
	return Open(ctx, options)
}

func completeURLs(o *Options) error {
	if len(o.URLs) > 0 {
		return nil
	}
	list := cmp.Or(o.Getenv("CHANGEWELL_URL"), "http://localhost:9000")
	o.URLs = strings.Split(list, ",")
	for _, text := range o.URLs {
		if _, err := parseAddress(text); err != nil {
			// A password can contain a comma, so the error has nothing that precedes the last @.
			const format = "CHANGEWELL_URL has an invalid URL: %s. Example: https://cw-1:9000,https://cw-2:9000"
			return errorf("INVALID_OPTION", format, list[strings.LastIndex(list, "@")+1:])
		}
	}
	return nil
}

func completeToken(o *Options) error {
	if o.Token != "" || o.TokenFile != "" {
		return nil
	}
	names := []string{"CHANGEWELL_TOKEN", "CHANGEWELL_TOKEN_FILE", "CHANGEWELL_USER"}
	o.Token, o.TokenFile = o.Getenv(names[0]), o.Getenv(names[1])
	user := o.Getenv(names[2])
	given := slices.DeleteFunc(names, func(name string) bool { return o.Getenv(name) == "" })
	switch {
	case len(given) > 1:
		return errorf("INVALID_OPTION", "Set only one of %s.", strings.Join(given, " and "))
	case o.Token != "" && !tokenPattern.MatchString(strings.TrimSpace(o.Token)):
		return errorf("INVALID_OPTION", "CHANGEWELL_TOKEN must contain only the token, as one word of ASCII text.")
	case o.TokenFile != "":
		// The error lacks the path, which can be the token.
		if _, err := os.ReadFile(o.TokenFile); err != nil {
			return errorf("INVALID_OPTION", "Cannot read the file in CHANGEWELL_TOKEN_FILE (%v). Correct the path.", errors.Unwrap(err))
		}
		if _, err := (&tokenSource{path: o.TokenFile}).read(); err != nil {
			return errorf("INVALID_OPTION", "CHANGEWELL_TOKEN_FILE: %s", problemOf(err).Message)
		}
	case user != "" && !strings.Contains(user, ":"):
		return errorf("INVALID_OPTION", "CHANGEWELL_USER must have the form name:password.")
	}
	o.user = user
	return nil
}

func completeCA(o *Options) error {
	const name = "CHANGEWELL_CALL_CA"
	if o.CAFile != "" || o.Getenv(name) == "" {
		return nil
	}
	o.CAFile = o.Getenv(name)
	pem, err := readPEM(name, o.CAFile)
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(pem) {
		return errorf("INVALID_OPTION", "%s: %s contains no certificate in PEM format.", name, o.CAFile)
	}
	return err
}

func completeCertificate(o *Options) error {
	const certName, keyName = "CHANGEWELL_CALL_CERT", "CHANGEWELL_CALL_KEY"
	if o.CertFile != "" || o.KeyFile != "" || o.Getenv(certName)+o.Getenv(keyName) == "" {
		return nil
	}
	o.CertFile, o.KeyFile = o.Getenv(certName), o.Getenv(keyName)
	if o.CertFile == "" || o.KeyFile == "" {
		return errorf("INVALID_OPTION", "Set both %s and %s, or neither.", certName, keyName)
	}
	cert, certErr := readPEM(certName, o.CertFile)
	key, keyErr := readPEM(keyName, o.KeyFile)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return err
	}
	if _, err := tls.X509KeyPair(cert, key); err != nil {
		return errorf("INVALID_OPTION", "%s and %s: %w", certName, keyName, err)
	}
	return nil
}

func readPEM(variable, path string) ([]byte, error) {
	if strings.Contains(path, "-----BEGIN") {
		return nil, errorf("INVALID_OPTION", "%s must be the path of a file, not its content.", variable)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, errorf("INVALID_OPTION", "%s: %w", variable, err)
	}
	return content, nil
}

// completeFolder gives each cluster its own folder, because clusters can have tenants with the same name.
func completeFolder(o *Options) error {
	if o.Folder != "" || o.NoFolder {
		return nil
	}
	var bases []string
	for _, text := range o.URLs {
		node, err := parseAddress(text)
		if err != nil {
			return err
		}
		bases = append(bases, node.base)
	}
	slices.Sort(bases)
	hash := sha256.Sum256([]byte(strings.Join(bases, ",")))
	// os.UserCacheDir differs from the folder of the command on macOS and Windows.
	home := cmp.Or(o.Getenv("HOME"), o.Getenv("USERPROFILE"))
	cache := cmp.Or(o.Getenv("CHANGEWELL_CACHE"), below(o.Getenv("XDG_CACHE_HOME"), "changewell"), below(home, ".cache/changewell"))
	if cache != "" {
		o.Folder = filepath.Join(cache, fmt.Sprintf("%x", hash[:8]))
		return nil
	}
	const message = "changewell: HOME is not set, so there is no copy for a start during an outage. Set CHANGEWELL_CACHE."
	cmp.Or(o.Logger, slog.Default()).Warn(message, "tenant", o.Tenant)
	return nil
}

// below ignores a relative base, as the XDG Base Directory Specification requires.
func below(base, path string) string {
	if !filepath.IsAbs(base) {
		return ""
	}
	return filepath.Join(base, path)
}
