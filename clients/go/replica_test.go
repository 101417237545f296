package changewell_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"changewell"
)

// test/library.test.ts starts this node, with the collection acme/settings.
var nodeURL = os.Getenv("TEST_NODE_URL")

type pair struct{ Left, Right, Unset int }

// write sets two keys to the same JSON text in one batch, and returns its last revision.
func write(t *testing.T, text any) int64 {
	if nodeURL == "" {
		t.Skip("requires a node: run node test/run.js clients/go")
	}
	const change = `{"tenant":"acme","collection":"settings","key":%q,"data":%v}`
	body := fmt.Sprintf(`{"changes":[`+change+","+change+"]}", "left", text, "right", text)
	response, err := http.Post(nodeURL+"/changes", "application/json", strings.NewReader(body))
	must(t, err)
	defer response.Body.Close()
	var result struct{ Changes []struct{ Revision int64 } }
	must(t, json.NewDecoder(response.Body).Decode(&result))
	return result.Changes[1].Revision
}

func open(t *testing.T, validate func(*changewell.Snapshot) error) (*changewell.Replica, error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel() // This must not stop the replica.
	return changewell.Open(ctx, changewell.Options{
		URLs: []string{nodeURL}, Tenant: "acme", Folder: t.TempDir(), Validate: validate,
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestConcurrentReadersSeeWholeWrites(t *testing.T) {
	revision := write(t, 0)
	replica, err := open(t, nil)
	must(t, err)
	first := replica.Snapshot()
	var readers sync.WaitGroup
	for range 8 {
		readers.Add(1)
		go func() {
			defer readers.Done()
			last := pair{Unset: 7}
			for snapshot := range replica.Watch(t.Context()) {
				if err := snapshot.Decode("settings", &last); err != nil || last.Left != last.Right {
					t.Errorf("got %v, %v", last, err)
				}
				replica.Confirm(replica.Status().Revision)
			}
			if last != (pair{50, 50, 7}) {
				t.Errorf("the loop has ended at %v", last)
			}
		}()
	}
	for n := range 50 {
		revision = write(t, n+1)
	}
	must(t, replica.Reached(t.Context(), revision))
	must(t, replica.Close())
	readers.Wait()
	if value, _ := first.Get("settings", "left"); value.Text != "0" {
		t.Errorf("the first snapshot has changed to %s", value.Text)
	}
}

func TestOpenNamesTheReasonOfARejection(t *testing.T) {
	write(t, `"text"`)
	for reason, validate := range map[string]func(*changewell.Snapshot) error{
		"settings/left is not a valid int": func(s *changewell.Snapshot) error { return s.Decode("settings", new(pair)) },
		`"typo" does not exist`:            func(s *changewell.Snapshot) error { return s.Decode("typo", new(pair)) },
		"needs a pointer":                  func(s *changewell.Snapshot) error { return s.Decode("settings", pair{}) },
		"panic: bug":                       func(*changewell.Snapshot) error { panic("bug") },
	} {
		_, err := open(t, validate)
		var problem *changewell.Error
		if !errors.As(err, &problem) || problem.Code != "REJECTED" || !strings.Contains(strings.ToLower(problem.Message), reason) {
			t.Errorf("got %v, want %s", err, reason)
		}
	}
}

func TestContextEndsWaitsAndCloseEndsGoroutines(t *testing.T) {
	revision := write(t, 1)
	replica, err := open(t, nil)
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range replica.Watch(ctx) {
		go cancel()
	}
	if err := replica.Reached(ctx, revision+1); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	must(t, replica.Close())
	buffer := make([]byte, 1<<20)
	for start := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		stacks := string(buffer[:runtime.Stack(buffer, true)])
		if !strings.Contains(stacks, "created by changewell.") {
			return
		}
		if time.Since(start) > 30*time.Second {
			t.Fatal(stacks)
		}
	}
}
