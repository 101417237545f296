package main

import (
	"strconv"
	"sync/atomic"

	"changewell"
)

// fakeRequests has counters that the suite sets.
type fakeRequests struct{ answer atomic.Value }

func (f *fakeRequests) count() (changewell.RequestCounts, bool) {
	answer := f.answer.Load().(string)
	switch answer {
	case "throw":
		panic("cannot read the counters")
	case "hang":
		select {}
	}
	n, err := strconv.ParseInt(answer, 10, 64)
	return changewell.RequestCounts{Total: 10 * n, Failed: n, Refused: 2 * n, Slow: 3 * n}, err == nil
}
