package changewell

import (
	"context"
	"log/slog"
	"net/http"
	"time"
)

// NoWait is the value of Options.WaitForCurrent with which [Open] returns the copy on disk at once.
const NoWait time.Duration = -1

// Without this wait, a bad value on disk could end each start of a program before the undo arrives.
const waitForCurrentDefault = 2 * time.Second

// Options configures a [Replica]. Tenant is required, and [Open] also requires URLs.
type Options struct {
	// URLs lists nodes of one cluster. The replica uses a random one until it fails.
	// If none of them works, it uses the addresses of the members, which it learns from the cluster.
	URLs []string
	// OnlyConfiguredURLs makes the replica ignore the addresses of the members.
	OnlyConfiguredURLs bool
	// Tenant is a name or an id. The replica continues to follow a tenant that is renamed.
	Tenant string
	// Inherit adds the values that ancestors share. The nearest tenant wins.
	Inherit bool
	// Rings lists rings of the tenant with rising percentages, such as "canary=5,early=25".
	// Consumer.Instance, or else the host name, picks a ring or the tenant. Implies Inherit.
	Rings string

	// Folder holds the copy on disk, with which the replica opens during an outage.
	// Several processes and tenants can share it. If empty, the copy is only in memory.
	Folder string
	// WaitForCurrent is the time that [Open] waits for a node if there is a copy on disk.
	// Zero selects the default: 2 seconds, or until each URL has failed once. See also [NoWait].
	WaitForCurrent time.Duration
	// ClearOnForbidden deletes the copy when a node denies access with status 403.
	ClearOnForbidden bool

	// Validate checks each new state before the program or the disk sees it. After an error
	// or a panic, the replica keeps its last state and reports a rejection. Everyone who can
	// read the tenant sees the message. Calls do not overlap, and no change arrives during one.
	// If it rejects the trial of a rollout, the replica stays current without that trial.
	Validate func(*Snapshot) error
	// Decrypt returns the plain text of a JSON Web Encryption in the general JSON form.
	// It must fail if its input was changed, and must be safe for concurrent use.
	Decrypt func(jwe []byte) ([]byte, error)
	// Consumer describes the reports from which writers see that a change has arrived.
	Consumer Consumer
	// Ready is a probe that returns nil while the program works. The replica confirms a change
	// only after a call has passed with it. It calls the probe after each change, and every one
	// or two seconds. Calls do not overlap, and the first one can start before [Open] returns.
	// A call fails with an error or a panic, or when its context ends after five seconds.
	// Everyone who can read the tenant sees the message.
	Ready func(context.Context) error
	// ReadyTimeout is the time that Ready may fail after the start or after a change, before
	// the program counts as unready. Zero selects two minutes.
	ReadyTimeout time.Duration
	// Requests returns the requests that the program has served, or false if they are unknown at
	// the moment. A rollout then compares the instances with a change with the others. Each report
	// calls it, about every five seconds. Calls do not overlap, and the first one can start before
	// [Open] returns. After a panic or one second, the report has no counters.
	Requests func() (RequestCounts, bool)
	// Job declares a program that does its work and ends. It gets no trials, and no write waits
	// for it. Call [Replica.Close] after a success, and [Replica.Fail] after a failure.
	Job bool

	// Token is a bearer token.
	Token string
	// TokenFile replaces Token, and is read before each request. The replica keeps the last
	// token while the file is missing or empty.
	TokenFile string
	// CAFile has the trusted CAs as PEM. The default is the CAs of the system.
	CAFile string
	// CertFile and KeyFile have a client certificate. All PEM files are read again after a
	// failed connection or report.
	CertFile, KeyFile string
	// Transport is the template for connections, for example with a proxy or a dialer.
	// The replica always uses HTTP/1.1.
	Transport *http.Transport

	// Logger receives the choice of a ring, and problems. The default is [slog.Default].
	Logger *slog.Logger

	// NoInherit and NoFolder turn off the inheritance and the copy on disk of [Connect].
	NoInherit, NoFolder bool
	// Getenv reads the variables of [Connect]. The default is [os.Getenv].
	Getenv func(name string) string

	user string // name:password from CHANGEWELL_USER
}

// Consumer identifies a replica in the list of the consumers of its tenant.
type Consumer struct {
	// Name is the name of the service. The default is the file name of the program.
	Name string
	// Instance distinguishes the processes of a service.
	// The default consists of the host name, the process id and a random number.
	Instance string
	// Collections lists up to 32 collections that the program uses. Writers to other
	// collections do not wait for it. The default is all collections.
	Collections []string
	// Manual makes a snapshot count as applied only after [Replica.Confirm].
	// By default, it counts when all loops over [Replica.Watch] have finished it.
	Manual bool
	// Disabled turns the reports off.
	Disabled bool
}
