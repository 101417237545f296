package changewell

import (
	"fmt"
	"strings"
	"testing"
)

func TestNewStreamKeepsTheTrialUntilItsFirstEnd(t *testing.T) {
	const lines = `{"progress":{"lastRevision":2,"atEnd":false}}
{"progress":{"lastRevision":3,"atEnd":true}}
`
	first, err := newFeed(strings.NewReader(lines), &Snapshot{}, trial{id: "1.1"}).next()
	if err != nil || first.snapshot.revision != 3 || first.trial.id != "" || !first.isTrialChanged {
		t.Errorf("got %+v, %v", first, err)
	}
}

func TestFeedRefusesATrialWithMissingLines(t *testing.T) {
	const lines = `{"trial":{"id":"1.1","changes":1}}
{"progress":{"lastRevision":3,"atEnd":true}}
`
	if _, err := newFeed(strings.NewReader(lines), &Snapshot{}, trial{}).next(); !hasCode(err, "INVALID_RESPONSE") {
		t.Errorf("got %v", err)
	}
}

func TestDeletionOfATrialCreatesNoCollection(t *testing.T) {
	deletion := trial{"1.1", []feedLine{{Type: "delete", Collection: "env", Key: "a"}}}
	if names := deletion.over(&Snapshot{}).Collections(); len(names) > 0 {
		t.Errorf("got %v", names)
	}
}

func TestHistoryForgetsOldTrialsAndThoseAfterARestoredRevision(t *testing.T) {
	var history trialHistory
	check := func(wants map[int64]string) {
		for revision, want := range wants {
			if got := history.at(revision); got != want {
				t.Errorf("at %d: got %q, want %q", revision, got, want)
			}
		}
	}
	for revision := int64(10); revision < 10_000; revision += 10 {
		history = history.with(revision, fmt.Sprint(revision))
	}
	check(map[int64]string{15: "", 9985: "9980", 9990: "9990"})
	history = history.with(9975, "")
	check(map[int64]string{9974: "9970", 9975: "", 9990: ""})
}
