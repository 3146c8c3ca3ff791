package harness

import (
	"fmt"
	"os"
	"text/tabwriter"
	"time"
)

// colour is a code that terminals understand.
type colour int

const (
	plain  colour = 0
	bold   colour = 1
	dim    colour = 2
	red    colour = 31
	green  colour = 32
	yellow colour = 33
	cyan   colour = 36
)

// paint returns the text in this colour, if the terminal shows colours.
func (c colour) paint(text string) string {
	out, err := os.Stdout.Stat()
	if err != nil || out.Mode()&os.ModeCharDevice == 0 || os.Getenv("NO_COLOR") != "" {
		return text
	}
	return fmt.Sprintf("\x1b[%dm%s\x1b[0m", c, text)
}

// printer prints the progress of a sample: one line for each event, with the seconds since it began.
type printer struct {
	quiet bool
	began time.Time
}

func (p printer) line(who, text string, c colour) {
	if !p.quiet {
		when := fmt.Sprintf("%6.1fs", time.Since(p.began).Seconds())
		fmt.Printf("%s  %s\n", dim.paint(when), c.paint(fmt.Sprintf("%-9s %s", who, text)))
	}
}

// PrintSummary prints a table of the results and their failures. It returns how many samples failed.
func PrintSummary(results []Result) (failed int) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nsample\tresult\tchecks\tretried\tkilled\ttime")
	for _, r := range results {
		verdict := "passed"
		if len(r.failures) > 0 {
			verdict = "FAILED"
			failed++
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\t%.1f s\n", r.name, verdict, r.checks, r.retries, r.kills, r.took.Seconds())
	}
	table.Flush()
	for _, r := range results {
		for _, failure := range r.failures {
			fmt.Println(red.paint(r.name + ": " + failure))
		}
	}
	fmt.Printf("\n%d passed, %d failed\n", len(results)-failed, failed)
	return failed
}
