package grain

// A moving grain that is idle may have accepted jobs, as messages to itself. So it first takes laps. In a lap, the grain handles all that
// was in its mailbox when the lap began. It may stop after a lap that has brought no work.

// maxLaps is how many laps an idle grain takes. A grain that keeps sending to itself would otherwise never stop.
const maxLaps = 3

// lapTime is the part of a move's time after which no lap begins. A steady backlog makes each lap long, and a loop begins a job in each.
var lapTime = fraction{1, 3}

type lapState uint8

const (
	noLap         lapState = iota // no lap is running, and the grain has had work since the last one began
	inQuietLap                    // the grain has been idle since the running lap began
	inBusyLap                     // the grain has had work in the running lap
	afterQuietLap                 // no lap is running, and the grain has been idle since the last one began
)

type laps struct {
	state lapState
	idle  int // how many laps the grain has begun while it was idle
}

func (l *laps) running() bool { return l.state == inQuietLap || l.state == inBusyLap }

func (l *laps) begin(busy bool) {
	l.state = inQuietLap
	if !busy {
		l.idle++
	}
}

// disturb records that the grain has work.
func (l *laps) disturb() {
	if l.running() {
		l.state = inBusyLap
	} else {
		l.state = noLap
	}
}

func (l *laps) finish() {
	if l.state == inQuietLap {
		l.state = afterQuietLap
	} else {
		l.state = noLap
	}
}
