// The picture: this node on the left, peers on the right, each rail a cable between them. Elements are kept from one snapshot to the
// next, so that focus and animations stay.

import {bytes, rate, micros, span, whyDown} from '/format.js';
import {works} from '/model.js';

const space = 'http://www.w3.org/2000/svg';
const pad = 12, gap = 14;
const fewRows = 4, someRows = 16; // as many rails have much room, or that for a second line each; more are close together
const marks = {up: '●', probation: '◐', suspect: '?', down: '✕', connecting: '…'};

function make(name, attributes = {}, parent) {
  const e = document.createElementNS(space, name);
  set(e, attributes);
  parent?.append(e);
  return e;
}

function set(e, attributes) {
  for (const [k, v] of Object.entries(attributes)) {
    if (e.getAttribute(k) !== String(v)) e.setAttribute(k, v);
  }
}

function say(e, text) {
  if (e.textContent !== text) e.textContent = text;
}

// widthOf measures text as the picture shows it, without laying anything out.
const pen = document.createElement('canvas').getContext('2d');
function widthOf(text, size) {
  const font = size + 'px system-ui, sans-serif';
  if (pen.font !== font) pen.font = font;
  return pen.measureText(text).width;
}

const large = 13, small = 11.5; // sizes of text, as page.css has them

function clip(text, width, size) {
  const is = widthOf(text, size);
  return is <= width ? text : text.slice(0, Math.max(2, Math.floor(text.length * width / is) - 1)) + '…';
}

// lines breaks an address that is too long before its port.
function lines(text, width, size) {
  const port = text.lastIndexOf(':');
  const parts = port > 0 && widthOf(text, size) > width ? [text.slice(0, port), text.slice(port)] : [text];
  return parts.filter(Boolean).map(part => ({text: clip(part, width, size), size}));
}

export class Picture {
  #root;
  #svg;
  #home;
  #peers = new Map();
  #rails = new Map();
  onRail = () => {}; // (endpoint, rail)
  describe = () => ''; // what a press on a rail does, in words; '' where it shows the rail

  constructor(root) {
    this.#root = root;
    this.#svg = make('svg', {role: 'group', 'aria-label': 'Rails between this node and its peers'}, root);
    this.#home = this.#box();
  }

  #box() {
    const g = make('g', {'aria-hidden': 'true'}, this.#svg);
    return {g, rect: make('rect', {class: 'box', rx: 8}, g), texts: [0, 1, 2].map(() => make('text', {}, g)), title: make('title', {}, g)};
  }

  draw(node, shown, rateOf) {
    const width = Math.max(300, this.#root.clientWidth), narrow = width < 460;
    const side = narrow ? 84 : Math.max(120, Math.min(210, width * .2));
    const rails = shown.reduce((n, e) => n + e.rails.length, 0), roomy = !narrow && rails <= someRows;
    const row = rails > someRows ? 27 : !roomy ? 34 : rails <= fewRows ? 62 : 48;
    let y = 4;
    const seenPeers = new Set(), seenRails = new Set();
    let fastest = 1;
    for (const e of shown) for (const r of e.rails) fastest = Math.max(fastest, rateOf(e, r).out + rateOf(e, r).in);
    for (const e of shown) {
      seenPeers.add(e.peer);
      const height = Math.max(1, e.rails.length) * row + pad;
      let b = this.#peers.get(e.peer);
      if (!b) this.#peers.set(e.peer, b = this.#box());
      this.#place(b, {x: width - side - 1, y, width: side, height}, e.name, e.gone ?? (e.name === e.peer ? '' : e.peer));
      e.rails.forEach((r, i) => {
        const key = e.peer + '|' + r.rail;
        seenRails.add(key);
        const line = {x1: side + 1, x2: width - side - 1, y: y + pad / 2 + (i + .5) * row, row, narrow, roomy, fastest};
        this.#rail(key, e, r, rateOf(e, r), line, rails <= someRows);
      });
      y += height + gap;
    }
    for (const [k, b] of this.#peers) if (!seenPeers.has(k)) { b.g.remove(); this.#peers.delete(k); }
    for (const [k, b] of this.#rails) if (!seenRails.has(k)) { b.g.remove(); b.notes.remove(); this.#rails.delete(k); }
    const height = Math.max(y - gap + 4, 60);
    this.#place(this.#home, {x: 1, y: 4, width: side, height: height - 8}, node.name, node.name === node.address ? '' : node.address);
    set(this.#svg, {viewBox: `0 0 ${width} ${height}`, height});
  }

  #place(b, at, name, more) {
    set(b.rect, at);
    const room = at.width - 18, all = [...lines(name, room, large), ...lines(more, room, small)].slice(0, b.texts.length);
    const first = at.y + at.height / 2 + 5 - 7.5 * (all.length - 1);
    b.texts.forEach((t, i) => {
      set(t, {x: at.x + 10, y: first + 15 * i, class: all[i]?.size === small ? 'small' : ''});
      say(t, all[i]?.text ?? '');
    });
    say(b.title, more ? `${name}, ${more}` : name);
  }

  #rail(key, e, r, now, at, mayMove) {
    let b = this.#rails.get(key);
    if (!b) {
      const g = make('g', {tabindex: 0, role: 'button'}, this.#svg);
      b = {g, hit: make('rect', {class: 'hit', rx: 6}, g), line: make('path', {class: 'line'}, g), flow: make('path', {class: 'flow'}, g),
        plate: make('rect', {class: 'plate', rx: 6}, g), mark: make('text', {class: 'mark', 'text-anchor': 'middle', 'aria-hidden': true}, g),
        label: make('text', {}, g)};
      // What is not read out stands beside it: the name of the whole says it in words, and begins with what is to be seen in it.
      b.notes = make('g', {class: 'notes', 'aria-hidden': true}, this.#svg);
      b.more = make('text', {class: 'small', 'text-anchor': 'middle'}, b.notes);
      b.local = make('text', {class: 'small'}, b.notes);
      b.remote = make('text', {class: 'small', 'text-anchor': 'end'}, b.notes);
      g.addEventListener('click', () => this.onRail(b.endpoint, b.rail));
      g.addEventListener('keydown', event => {
        if (event.key === 'Enter' || event.key === ' ') {
          event.preventDefault();
          this.onRail(b.endpoint, b.rail);
        }
      });
      this.#rails.set(key, b);
    }
    b.endpoint = e;
    b.rail = r;
    const total = now.out + now.in, able = works(r), flows = mayMove && total > 1000 && able;
    const figure = r.drained ? 'drained' : able ? rate(total) : r.state, beside = able ? r.degraded ?? micros(r.round_trip_us) : 'for ' + span(r.since_ms);
    const text = at.narrow ? `${r.rail} · ${figure}` : `rail ${r.rail} · ${figure} · ${beside}`;
    const more = !able && r.reason ? whyDown(r)
      : r.degraded_reason ?? `generation ${r.generation} · weight ${Math.round(100 * r.weight)} % · ${bytes(r.in_flight_bytes)} in flight`;
    set(b.g, {class: `rail ${r.state}${flows ? ' moving' : ''}`, 'data-rail': r.rail, 'data-state': r.state,
      'aria-label': `${text}, ${able ? r.state + ', ' : ''}to ${e.name}, ${more}. ${this.describe(e, r)}`});
    set(b.hit, {x: at.x1 + 2, y: at.y - at.row / 2 + 1, width: at.x2 - at.x1 - 4, height: at.row - 2});
    const d = `M${at.x1} ${at.y}H${at.x2}`;
    set(b.line, {d, 'stroke-width': (2.5 + 5 * Math.sqrt(total / at.fastest)).toFixed(1)});
    set(b.flow, {d, visibility: flows ? 'visible' : 'hidden'});
    const middle = (at.x1 + at.x2) / 2, half = widthOf(text, large) / 2 + 16;
    set(b.plate, {x: middle - half, y: at.y - 11, width: 2 * half, height: 22});
    set(b.mark, {x: middle - half + 13, y: at.y + 5});
    say(b.mark, marks[r.state] ?? '');
    set(b.label, {x: middle - half + 24, y: at.y + 5});
    say(b.label, text);
    set(b.more, {x: middle, y: at.y + 21});
    say(b.more, at.roomy ? clip(more, at.x2 - at.x1 - 16, small) : '');
    const room = middle - half - at.x1 - 10;
    for (const [t, x, name] of [[b.local, at.x1 + 6, r.local], [b.remote, at.x2 - 6, r.remote]]) {
      set(t, {x, y: at.y - 6});
      say(t, room >= widthOf(name, small) ? name : '');
    }
  }

  choose(peer, rail) {
    for (const [k, b] of this.#rails) b.g.classList.toggle('chosen', k === peer + '|' + rail);
  }
}
