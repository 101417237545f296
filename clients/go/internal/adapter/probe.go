package main

import (
	"context"
	"errors"
	"sync"
	"time"
)

// fakeProbe is a probe whose answers the suite sets.
type fakeProbe struct {
	mu       sync.Mutex
	calls    int
	answers  []string
	replaced chan struct{}
}

func (p *fakeProbe) answer(answers []string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.replaced != nil {
		close(p.replaced)
	}
	p.answers, p.replaced = answers, make(chan struct{})
	return p.calls
}

func (p *fakeProbe) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.calls
}

func (p *fakeProbe) check(context.Context) error {
	p.mu.Lock()
	p.calls++
	answer, replaced := p.answers[0], p.replaced
	if len(p.answers) > 1 {
		p.answers = p.answers[1:]
	}
	p.mu.Unlock()
	switch answer {
	case "false":
		return errors.New("not ready")
	case "throw":
		panic("cannot reach the database")
	case "garble":
		return errors.New("cannot parse \xf0")
	case "slow":
		time.Sleep(time.Second)
	case "hang":
		<-replaced
	}
	return nil
}
