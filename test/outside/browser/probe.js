// What is asked of a page: only what a person who looks at it could tell.
globalThis.probe = (() => {
  const all = selector => [...document.querySelectorAll(selector)];
  const units = {'B/s': 1, 'kB/s': 1e3, 'MB/s': 1e6, 'GB/s': 1e9};

  // rails are the cables of the picture by number: their state, and what they carry in bytes a second, as they are read out.
  const rails = () => all('#picture .rail').map(g => {
    const [, size, unit] = g.getAttribute('aria-label').match(/([\d.]+) ([kMG]?B\/s)/) ?? [, 0, 'B/s'];
    return {rail: Number(g.dataset.rail), state: g.dataset.state, rate: Number(size) * units[unit]};
  }).sort((a, b) => a.rail - b.rail);

  const promise = name => Number(document.querySelector(`[data-promise=${name}]`).textContent.replaceAll(',', ''));

  // center is where to press an element, in the window.
  const center = selector => {
    const e = document.querySelector(selector);
    e.scrollIntoView({block: 'center'});
    const r = e.getBoundingClientRect();
    return {x: r.x + r.width / 2, y: r.y + r.height / 2};
  };

  const chart = () => document.querySelector('#chart canvas')?.toDataURL() ?? '';
  const drawn = () => Number(document.documentElement.dataset.drawn ?? 0);
  const wait = ms => new Promise(done => setTimeout(done, ms));

  // pictures counts those of the chart that have been seen, each once.
  const seen = new Set();
  const pictures = () => seen.add(chart()).size;

  // pace is that of the demo's puts, in bytes a second, as the program says it.
  const pace = async () => (await (await fetch('/api/state')).json()).panels.demo.pace.puts_bytes_per_s;

  // carried is the mean of what works in so many seconds, in bytes a second.
  const carried = async seconds => {
    const sums = [];
    for (const end = performance.now() + 1000 * seconds; performance.now() < end; await wait(500)) {
      sums.push(rails().reduce((sum, r) => sum + (r.state === 'up' || r.state === 'probation' ? r.rate : 0), 0));
    }
    return sums.reduce((a, b) => a + b, 0) / sums.length;
  };

  // frames measures so many seconds, and until the page has been drawn so many times: the time from one frame to the next, what the page's own drawing took, and what the browser calls a
  // long frame, all in milliseconds, sorted.
  const frames = async (seconds, least) => {
    const gaps = [], draws = [], long = [];
    const observer = new PerformanceObserver(list => list.getEntries().forEach(e => long.push(e.duration)));
    observer.observe({type: 'long-animation-frame'});
    let last = performance.now(), seen = drawn();
    const end = last + 1000 * seconds;
    await new Promise(done => requestAnimationFrame(function next() {
      const now = performance.now();
      gaps.push(now - last);
      last = now;
      if (drawn() !== seen) draws.push(Number(document.documentElement.dataset.drawMs));
      seen = drawn();
      if (now < end || draws.length < least) requestAnimationFrame(next);
      else done();
    }));
    observer.disconnect();
    const sorted = list => list.sort((a, b) => a - b);
    return {gaps: sorted(gaps), draws: sorted(draws), long: sorted(long)};
  };

  // drawings waits until the page has been drawn n more times, without requesting a frame.
  const drawings = n => new Promise(done => {
    const last = drawn() + n;
    new MutationObserver((_, observer) => {
      if (drawn() < last) return;
      observer.disconnect();
      done(true);
    }).observe(document.documentElement, {attributes: true});
  });

  // answer is how long the page takes to show what an action asks for, in milliseconds: until the frame after the one that has it.
  const answer = async (act, changed) => {
    const began = performance.now(), before = changed();
    act();
    while (changed() === before && performance.now() < began + 5000) await new Promise(requestAnimationFrame);
    await new Promise(requestAnimationFrame);
    return performance.now() - began;
  };
  const where = () => document.querySelector('#where').textContent;
  const type = text => {
    const find = document.querySelector('#find');
    find.value = text;
    find.dispatchEvent(new Event('input'));
  };
  const answers = async () => ({
    page: await answer(() => document.querySelector('#after').click(), where),
    find: await answer(() => type('node-123'), where),
    all: await answer(() => type(''), where),
  });

  // wide are elements that stick out of a window that does not scroll sideways.
  const wide = () => document.documentElement.scrollWidth > document.documentElement.clientWidth
    ? all('body *').filter(e => e.getBoundingClientRect().right > document.documentElement.clientWidth + 1 && !e.closest('.scroll'))
      .map(e => `${e.tagName} ${e.className}`).slice(0, 5) : [];

  // faults are what axe-core finds.
  const faults = async () => (await axe.run(document, {resultTypes: ['violations']})).violations.map(v =>
    ({id: v.id, impact: v.impact, help: v.help, where: v.nodes.map(n => `${n.target}: ${n.failureSummary}`).slice(0, 3)}));

  // rows are the texts of a table's cells.
  const rows = table => all(table + ' tbody tr').map(tr => [...tr.cells].map(td => td.textContent));

  return {rows, rails, promise, center, pictures, pace, carried, frames, drawings, answers, wide, faults, drawn, where};
})();
