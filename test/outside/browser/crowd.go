package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/chromedp"
)

const (
	// maxFrame is how long a frame may take, in milliseconds: a hundred people notice.
	maxFrame = 100
	// maxCost is the part of a core that a page may cost its node.
	maxCost = 0.03
	// costTime is how long it is measured, with and without a viewer. All idle rails send their heartbeats together, once in that time.
	costTime = 15 * time.Second
	// rest is how long rails go on with quick heartbeats after they have connected, and some more.
	rest = 4 * time.Second
	// within is the part of the frames that must be in time.
	within = 0.99
	// A look at frames is of so many seconds, and of so many drawings at the least.
	frameSeconds, leastDrawn = 8, 8
	// tries are made where frames are late.
	tries = 3
)

// frames are times in milliseconds, sorted: from one frame to the next, of the page's own drawing, and of what the browser calls long.
type frames struct{ Gaps, Draws, Long []float64 }

// crowd is the page with 200 peers and 1000 rails whose figures all move.
func crowd(ctx context.Context, b *bench) error {
	p, err := b.start(ctx, "page")
	if err != nil {
		return err
	}
	t, err := b.open(p.url)
	if err == nil {
		err = errors.Join(t.crowded(), t.quiet())
		t.close()
	}
	return errors.Join(err, p.leave())
}

// crowded measures: the time that the browser works for a drawing, and the time that people wait. Other work on the machine makes
// frames late as well, so that there are several tries; where an empty page is late too, waiting says nothing.
func (t *tab) crowded() error {
	if err := t.await("the page is drawn", "probe.drawn() > 4"); err != nil {
		return err
	}
	var late error
	for range tries {
		busy, err := t.busy()
		if err != nil {
			return err
		}
		if late, err = t.smooth(busy); err != nil {
			return err
		}
		if late == nil {
			return t.looks("crowd")
		}
	}
	return late
}

// smooth looks at frames and answers once; late says what took too long.
func (t *tab) smooth(busy bool) (late, err error) {
	work, err := t.workPerDrawing()
	if err != nil {
		return nil, err
	}
	f, err := ask[frames](t, "probe.frames(%d, %d)", frameSeconds, leastDrawn)
	if err != nil {
		return nil, err
	}
	gap := quantile(f.Gaps, within)
	fmt.Printf("    %d frames: half within %.0f ms, 99 %% within %.0f, all within %.0f; long ones (over 50 ms): %d, the longest %.0f\n",
		len(f.Gaps), quantile(f.Gaps, 0.5), gap, quantile(f.Gaps, 1), len(f.Long), quantile(f.Long, 1))
	fmt.Printf("    the page's own drawing, %d times: half within %.1f ms, all within %.1f; its thread works %.1f ms for each, with all\n",
		len(f.Draws), quantile(f.Draws, 0.5), quantile(f.Draws, 1), work)
	answer, err := t.answers()
	most := maxFrame
	if busy { // caches are shared, and processors change their pace
		most *= 5
	}
	switch {
	case err != nil:
		return nil, err
	case work > float64(most):
		late = fmt.Errorf("the browser works %.0f ms for a frame, and %d is the most", work, most)
	case busy:
		return nil, nil
	case gap > maxFrame:
		late = fmt.Errorf("a frame takes %.0f ms, and %d is the most", gap, maxFrame)
	case answer > 2*maxFrame: // two frames: what is asked for, and what shows it
		late = fmt.Errorf("an answer takes %.0f ms", answer)
	}
	return late, nil
}

// workPerDrawing returns the milliseconds that the page's thread works from one drawing to the next. It is measured apart from
// probe.frames, which makes that thread produce sixty frames a second that a viewer's would not.
func (t *tab) workPerDrawing() (float64, error) {
	if _, err := ask[bool](t, "probe.drawings(1)"); err != nil {
		return 0, err
	}
	before, err := t.worked()
	if err != nil {
		return 0, err
	}
	if _, err := ask[bool](t, "probe.drawings(%d)", leastDrawn); err != nil {
		return 0, err
	}
	after, err := t.worked()
	return 1000 * (after - before) / leastDrawn, err
}

// answers measures how soon the page does what is asked for, and gives the longest of three, in milliseconds.
func (t *tab) answers() (float64, error) {
	a, err := ask[struct{ Page, Find, All float64 }](t, "probe.answers()")
	if err != nil {
		return 0, err
	}
	fmt.Printf("    the next peers are there after %.0f ms, one that is looked for after %.0f, all again after %.0f\n",
		a.Page, a.Find, a.All)
	return max(a.Page, a.Find, a.All), nil
}

// busy tells whether the machine is too busy to measure time on: an empty page has frames that are late.
func (t *tab) busy() (bool, error) {
	empty, stop := chromedp.NewContext(t.bench.browser)
	defer stop()
	blank := &tab{bench: t.bench, ctx: empty}
	if err := blank.run(probe); err != nil {
		return false, err
	}
	f, err := ask[frames](blank, "probe.frames(3, 0)")
	if err != nil {
		return false, err
	}
	late := quantile(f.Gaps, within)
	fmt.Printf("    an empty page: 99 %% of %d frames within %.0f ms\n", len(f.Gaps), late)
	if late > maxFrame/2 {
		fmt.Println("    the machine is busy with other things: what people would wait for is shown, and not judged")
	}
	return late > maxFrame/2, nil
}

// worked is how long the thread that runs the page has worked so far, in seconds of its processor.
func (t *tab) worked() (float64, error) {
	_, err := chromedp.Call(t.ctx, performance.Enable, performance.EnableParams{TimeDomain: performance.EnableTimeDomainThreadTicks})
	if err != nil {
		return 0, err
	}
	r, err := chromedp.Call(t.ctx, performance.GetMetrics, cdp.Empty{})
	if err != nil {
		return 0, err
	}
	for _, m := range r.Metrics {
		if m.Name == "TaskDuration" {
			return m.Value, nil
		}
	}
	return 0, errors.New("the browser does not tell how long its tasks take")
}

// quantile of a sorted list; 0: it is empty.
func quantile(list []float64, q float64) float64 {
	if len(list) == 0 {
		return 0
	}
	return list[min(int(q*float64(len(list))), len(list)-1)]
}

// cost is what somebody who looks costs a node that has as many peers and rails in truth.
func cost(ctx context.Context, b *bench) error {
	p, err := b.start(ctx, "page", "--real")
	if err != nil {
		return err
	}
	err = b.measured(p)
	return errors.Join(err, p.leave())
}

func (b *bench) measured(p *program) error {
	time.Sleep(rest)
	first, err := p.load()
	if err != nil {
		return err
	}
	t, err := b.open(p.url)
	if err != nil {
		return err
	}
	defer t.close()
	all := "document.querySelector('#health').textContent.includes('1000 of 1000')"
	if err := t.await("the page shows all rails", all); err != nil {
		return err
	}
	looked, err := p.load()
	if err != nil {
		return err
	}
	if err := t.quiet(); err != nil {
		return err
	}
	t.close()
	last, err := p.load()
	if err != nil {
		return err
	}
	alone := min(first, last)
	fmt.Printf("    the node takes %.1f %% of a core alone (%.1f before, %.1f after), %.1f %% while somebody looks\n",
		100*alone, 100*first, 100*last, 100*looked)
	fmt.Printf("    the page costs %.1f %%\n", 100*(looked-alone))
	if looked-alone > maxCost {
		return fmt.Errorf("the page costs %.1f %% of a core, and %.0f %% is the most", 100*(looked-alone), 100*maxCost)
	}
	return nil
}

// load is the part of a core that a program takes, over costTime.
func (p *program) load() (float64, error) {
	before, err := p.used()
	if err != nil {
		return 0, err
	}
	began := time.Now()
	time.Sleep(costTime)
	after, err := p.used()
	return (after - before) / time.Since(began).Seconds(), err
}

// used asks a program for the seconds of processors that it has used.
func (p *program) used() (float64, error) {
	if _, err := fmt.Fprintln(p.in); err != nil {
		return 0, err
	}
	line, err := p.line()
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(line, 64)
}
