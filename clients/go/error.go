package changewell

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Error is an error response of a node, or a failure of the replica.
type Error struct {
	// Code is from the server's list of errors, such as TENANT_NOT_FOUND, or one of these:
	//   - INVALID_OPTION: the options, the variables or the values of a local replica are wrong
	//   - UNREACHABLE: the connection has failed
	//   - INVALID_RESPONSE: the response is damaged, or is not from a node
	//   - INHERITANCE_UNSUPPORTED: inheritance needs a newer node
	//   - RING_NOT_FOUND: the picked ring does not exist, or is not a ring
	//   - REJECTED: Options.Validate has rejected the newest state
	//   - UNSEAL_FAILED: a sealed value cannot be opened
	//   - CLOSED: the replica was closed
	Code    string
	Message string

	status     int
	clusterID  string
	retryAfter time.Duration
	cause      error
}

func (e *Error) Error() string { return "changewell: " + e.Message }

// Unwrap returns the cause, such as the error of a context or of Options.Validate.
func (e *Error) Unwrap() error { return e.cause }

// errorf keeps an argument for the verb %w as the cause.
func errorf(code, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Code: code, Message: err.Error(), cause: errors.Unwrap(err)}
}

func closedError() *Error { return errorf("CLOSED", "The replica was closed") }

func rejectionOf(revision int64, reason error) *Error {
	return errorf("REJECTED", "The program rejects revision %d: %w", revision, reason)
}

func problemOf(err error) *Error {
	var problem *Error
	if errors.As(err, &problem) {
		return problem
	}
	return errorf("UNREACHABLE", "%w", err)
}

func hasCode(err error, codes ...string) bool {
	return err != nil && slices.Contains(codes, problemOf(err).Code)
}

// isDenial reports whether a node refuses the credentials, the tenant or the request itself.
func (e *Error) isDenial() bool {
	// A proxy can send the same status while its server starts.
	return e != nil && e.Code != "INVALID_RESPONSE" && slices.Contains([]int{400, 401, 403, 404}, e.status)
}
