package bars

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
)

// settings are those in force, for whoever reads the numbers.
type settings struct {
	Rounds       int     `json:"rounds"`
	MaxRounds    int     `json:"max_rounds"`
	FigureRounds int     `json:"figure_rounds"`
	TimeS        float64 `json:"time_s"` // of one measurement
	GOGC         int     `json:"GOGC"`   // of all contenders
	Go           string  `json:"go"`
	Processors   int     `json:"processors"`
	Processor    string  `json:"processor"`
	Kernel       string  `json:"kernel"`
	Congestion   string  `json:"congestion_control"` // of the system; raw and ours take cubic instead of bbr
	Load         string  `json:"load_average"`       // when it began: what else the machine was doing
}

func currentSettings(o Options) settings {
	return settings{
		Rounds: o.Rounds, TimeS: o.Time.Seconds(), GOGC: 100, Go: runtime.Version(), Processors: runtime.NumCPU(), Processor: processor(),
		FigureRounds: o.FigureRounds, MaxRounds: o.MaxRounds,
		Kernel:     runtime.GOOS + " " + read("/proc/sys/kernel/osrelease"),
		Congestion: read("/proc/sys/net/ipv4/tcp_congestion_control"), Load: read("/proc/loadavg"),
	}
}

// processor says which one it is, as far as the system tells.
func processor() string {
	b, _ := os.ReadFile("/proc/cpuinfo")
	field := func(name string) string {
		found := regexp.MustCompile(`(?m)^` + name + `\s*: (.+)$`).FindSubmatch(b)
		if found == nil {
			return "unknown"
		}
		return string(found[1])
	}
	return fmt.Sprintf("%s, cpu family %s, model %s", field("model name"), field("cpu family"), field("model"))
}

// read gives the first word of a file; nothing where there is none.
func read(file string) string {
	b, err := os.ReadFile(file)
	words := strings.Fields(string(b))
	if err != nil || len(words) == 0 {
		return "unknown"
	}
	return words[0]
}

// caption introduces a table on a page.
func (s settings) caption() string {
	model, _, _ := strings.Cut(s.Processor, ",")
	model, _, _ = strings.Cut(strings.ReplaceAll(model, "(R)", ""), " Processor")
	return fmt.Sprintf("Measured on %d cores (%s) with Go %s.", s.Processors, model, strings.TrimPrefix(s.Go, "go"))
}

// String has all settings, for the printed report.
func (s settings) String() string {
	return fmt.Sprintf("%d to %d rounds of %g s each, at least %d for rows without a bar; %d CPUs (%s), %s, %s, GOGC=%d for all, "+
		"default congestion control %s, load average at the beginning %s.",
		s.Rounds, s.MaxRounds, s.TimeS, s.FigureRounds, s.Processors, s.Processor, s.Kernel, s.Go, s.GOGC, s.Congestion, s.Load)
}
