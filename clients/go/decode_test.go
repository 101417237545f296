package changewell

import (
	"reflect"
	"testing"
	"time"
)

// snapshotOf returns the collection "web". Each row has a key, its source tenant and its JSON text.
func snapshotOf(rows ...[3]string) *Snapshot {
	next := newDraft(&Snapshot{})
	for _, row := range rows {
		next.put("web", row[0], &Value{From: row[1], Text: row[2]})
	}
	return next.commit(1, time.Now())
}

type ownFormat struct{ Pause time.Duration }

func (o *ownFormat) UnmarshalJSON(text []byte) error {
	o.Pause = time.Duration(len(text))
	return nil
}

type Inner struct{ Idle, Label time.Duration }

type timeouts struct {
	*Inner
	Label   string
	Read    time.Duration `json:"read.timeout"`
	Number  time.Duration
	Quoted  time.Duration `json:",string"`
	Retries []time.Duration
	ByHost  map[string]*time.Duration
	Next    *timeouts
	Own     ownFormat
	Any     any
}

func TestDecodeReadsStringsIntoDurations(t *testing.T) {
	snapshot := snapshotOf(
		[3]string{"idle", "", `"1h30m"`}, [3]string{"label", "", `"5s"`}, [3]string{"read.timeout", "", `"5s"`},
		[3]string{"number", "", `9007199254740993`}, [3]string{"quoted", "", `"0"`}, [3]string{"retries", "", `["1ms",2]`},
		[3]string{"byHost", "", `{"a":"1m","b":null}`}, [3]string{"next", "", `{"number":"-1s"}`},
		[3]string{"own", "", `{"pause":"5s"}`}, [3]string{"any", "", `"5s"`},
	)
	minute := time.Minute
	want := timeouts{
		Inner: &Inner{Idle: 90 * time.Minute}, Label: "5s", Read: 5 * time.Second, Number: 9007199254740993,
		Retries: []time.Duration{time.Millisecond, 2}, ByHost: map[string]*time.Duration{"a": &minute, "b": nil},
		Next: &timeouts{Number: -time.Second}, Own: ownFormat{14}, Any: "5s",
	}
	var got timeouts
	if err := snapshot.Decode("web", &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	var one time.Duration
	if err := (Value{Text: `"5s"`}).Decode(&one); err != nil || one != 5*time.Second {
		t.Errorf("got %v, %v", one, err)
	}
	for _, text := range []string{`"5"`, `"5 days"`, `""`, `1.5`} {
		err := snapshotOf([3]string{"read.timeout", "", text}).Decode("web", &got)
		if err == nil || err.Error() != `web/read.timeout is not a valid time.Duration, such as "5s" or "1h30m"` {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestProviderPrefersTheNearerTenant(t *testing.T) {
	const root, parent, own = "acme", "acme/shop", "acme/shop/production"
	for want, rows := range map[string][][3]string{
		`{"a":{"b":8,"c":3}}`:    {{"a", own, `{"b":8}`}, {"a.b", parent, `2`}, {"a.c", parent, `3`}},
		`{"a":{"b":2}}`:          {{"a", own, `{"b":8}`}, {"a.b", own, `2`}},
		`{"a":{"b":["live"]}}`:   {{"a", parent, `{"b":["x","y","z"]}`}, {"a.b", own, `["live"]`}},
		`{"a":{"b":[]}}`:         {{"a", own, `{"b":[]}`}, {"a.b", parent, `["x","y"]`}, {"a.b.2", parent, `"z"`}},
		`{"a":{"b":{"c":null}}}`: {{"a", own, `{"b":{"c":null}}`}, {"a.b.c", root, `1`}},
		`{"a":{"b.c":8}}`:        {{"a", own, `{"b.c":8}`}, {"a.b.c", root, `1`}},
		`{"a":{"b":{"c":2}}}`:    {{"a", own, `{}`}, {"a.b", root, `{"c":1}`}, {"a.b.c", parent, `2`}},
		`{"a":false}`:            {{"a", own, `false`}, {"a.b", parent, `2`}},
	} {
		got, err := snapshotOf(rows...).Provider("web", ".").ReadBytes()
		if err != nil || string(got) != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}
