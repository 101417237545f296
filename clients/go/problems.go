package changewell

import (
	"log/slog"
	"sync"
	"time"
)

// A restart of a node or an election takes less time, and needs no attention.
const outageLogDelay = 5 * time.Second

// problemLog logs the start and the end of each problem once, because reads succeed in spite of it.
type problemLog struct {
	logger *slog.Logger

	mu      sync.Mutex
	update  int
	logged  map[string]bool // the codes since the replica was current; empty for an outage
	problem *Error
	timer   *time.Timer // runs during an outage
}

func newProblemLog(logger *slog.Logger) *problemLog {
	return &problemLog{logger: logger, logged: map[string]bool{}}
}

// observe is called after each update of the state. The calls can overtake each other.
func (l *problemLog) observe(update int, state State, problem *Error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if update < l.update {
		return
	}
	l.update, l.problem = update, problem
	isLasting := problem.isDenial() || problem != nil && problem.Code == "REJECTED"
	switch {
	case state == Current || state == Closed || state == starting && isLasting: // Open returns this error.
		l.stopTimer()
		if state == Current && len(l.logged) > 0 {
			clear(l.logged)
			l.logger.Warn("changewell: replica is current again")
		}
	case isLasting:
		l.stopTimer()
		l.logOnce(problem.Code)
	case l.timer == nil:
		var timer *time.Timer
		timer = time.AfterFunc(outageLogDelay, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			if l.timer == timer {
				l.logOnce("")
			}
		})
		l.timer = timer
	}
}

// flush logs an outage at once, because a short program can end before the timer.
func (l *problemLog) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil && l.problem != nil {
		l.logOnce("")
	}
}

func (l *problemLog) stopTimer() {
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
}

func (l *problemLog) logOnce(code string) {
	if l.logged[code] {
		return
	}
	l.logged[code] = true
	problem := l.problem
	if problem == nil {
		problem = errorf("UNREACHABLE", "No node has responded.")
	}
	l.logger.Warn("changewell: replica is not current", "code", problem.Code, "reason", problem.Message)
}
