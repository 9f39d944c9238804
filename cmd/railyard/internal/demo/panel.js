// The demo's part of the page: what was promised, and hands to break it with.

import {count, millis, span} from '/format.js';

const promises = [
  ['lost', 'messages lost', s => s.lost], ['doubled', 'duplicated', s => s.counters.doubled],
  ['reordered', 'reordered', s => s.counters.reordered], ['corrupted', 'corrupted', s => s.counters.corrupted],
  ['late', 'late writes', s => s.counters.late_writes], ['errors', 'application errors', s => s.counters.endpoint_errors],
];
const faults = [
  ['blackhole', 'black hole: silently drop all traffic'], ['reset', 'reset: both ends get a TCP reset, and cannot reconnect'],
  ['oneway to-target', 'one way: drop traffic to node b'], ['oneway to-source', 'one way: drop traffic to node a'],
];

let state = null;
let act = async () => {};
let parts = {};

function make(name, attributes = {}, ...children) {
  const e = document.createElement(name);
  for (const [k, v] of Object.entries(attributes)) {
    if (k.startsWith('on')) e.addEventListener(k.slice(2), v);
    else e.setAttribute(k, v);
  }
  e.append(...children);
  return e;
}

function say(e, text) {
  if (e.textContent !== text) e.textContent = text;
}

async function press(command) {
  try {
    await act(command);
    say(parts.answer, '');
  } catch (error) {
    say(parts.answer, error.message);
  }
}

// setPace sends the newest wish when the one before has been answered: they must not overtake each other.
let pacing = false, wish = null;
async function setPace(command) {
  wish = command;
  if (pacing) return;
  for (pacing = true; wish; await press(command)) {
    command = wish;
    wish = null;
  }
  pacing = false;
}

function toggle(cable) {
  press(cable.fault ? `heal ${cable.rail}` : `cut ${cable.rail} ${parts.fault.value}`);
}

function slider(id, label, unit, send) {
  const value = make('output', {for: id});
  const input = make('input', {type: 'range', id, min: 0, step: 1});
  let moved = 0;
  input.addEventListener('input', () => {
    moved = Date.now();
    say(value, unit(input.valueAsNumber));
  });
  input.addEventListener('change', send);
  return {
    root: make('div', {class: 'field'}, make('label', {for: id}, label + ' ', value), input), input,
    show(now, most) {
      if (Date.now() - moved < 1500) return; // whoever holds it decides
      if (Number(input.max) !== most) input.max = most;
      if (input.valueAsNumber !== now) input.value = now;
      say(value, unit(now));
    },
  };
}

function cableButton(cable) {
  const b = make('button', {type: 'button', 'data-cable': cable.rail, onclick: () => toggle(state.cables[cable.rail])});
  parts.cables.append(b);
  return b;
}

export default {
  title: 'Failover demo',

  mount(root, send) {
    act = send;
    parts = {promises: new Map(), buttons: []};
    const tiles = make('div', {class: 'promises'});
    for (const [key, label] of promises) {
      const value = make('b', {'data-promise': key}, '–');
      const tile = make('div', {class: 'promise'}, value, label);
      parts.promises.set(key, {tile, value});
      tiles.append(tile);
    }
    parts.load = make('p', {class: 'quiet'});
    parts.fault = make('select', {id: 'fault'}, ...faults.map(([value, text]) => make('option', {value}, text)));
    parts.cables = make('div', {class: 'cables', role: 'group', 'aria-label': 'Cables'});
    parts.all = make('button', {type: 'button', onclick: () => press(`cut all ${parts.fault.value}`)}, 'Cut all');
    parts.heal = make('button', {type: 'button', onclick: () => press('heal all')}, 'Heal all');
    parts.flap = make('button', {type: 'button', onclick: () => press('flap 0 10 300ms')}, 'Flap cable 0');
    parts.answer = make('p', {class: 'alert', role: 'alert'});
    const pace = () => setPace(`pace ${parts.messages.input.value} ${Number(parts.puts.input.value) || 0 ? parts.puts.input.value + 'MB/s' : 0}`);
    parts.messages = slider('pace-messages', 'Messages', n => count(n) + ' /s', pace);
    parts.puts = slider('pace-puts', 'Puts', n => n + ' MB/s', pace);
    parts.records = make('ul', {class: 'quiet', 'aria-label': 'Cuts so far'});
    parts.slow = make('button', {type: 'button', id: 'slow-actor', onclick: () => press(state.service.slow ? 'actor fast' : 'actor slow')}, 'Slow down an actor');
    parts.restart = make('button', {type: 'button', id: 'restart-node', onclick: () => press('restart')}, 'Restart a node');
    parts.service = make('p', {class: 'quiet', id: 'service'});
    root.append(
      make('div', {class: 'head'}, make('h2', {}, 'Cut any cable: these counters stay at 0'), parts.load), tiles,
      make('div', {class: 'controls'},
        make('div', {class: 'field'}, make('label', {for: 'fault'}, 'Fault type'), parts.fault,
          make('div', {class: 'cables'}, parts.all, parts.heal, parts.flap)),
        make('div', {class: 'field'}, make('span', {}, 'Cables (or click one in the diagram)'), parts.cables, parts.answer),
        make('div', {class: 'field'}, parts.messages.root, parts.puts.root),
        make('div', {class: 'field'}, make('span', {}, 'Actors'), make('div', {class: 'cables'}, parts.slow, parts.restart), parts.service)),
      parts.records);
  },

  update(next) {
    state = next;
    for (const [key, , value] of promises) {
      const p = parts.promises.get(key), n = value(state);
      say(p.value, count(n));
      p.tile.classList.toggle('broken', n > 0);
    }
    const c = state.counters;
    say(parts.load, `After ${span(1000 * state.seconds)}: ${plural(c.delivered, 'message')} and ${plural(c.completed, 'put')} delivered, ` +
      `${plural(c.canceled + c.revoked, 'put')} canceled or revoked, ${plural(Math.max(0, c.sent - c.delivered), 'message')} in flight.`);
    state.cables.forEach((cable, i) => {
      const b = parts.buttons[i] ??= cableButton(cable);
      b.setAttribute('aria-pressed', cable.fault ? 'true' : 'false');
      say(b, cable.fault ? `Heal ${i} (${cable.fault})` : `Cut ${i}`);
    });
    parts.messages.show(Math.round(state.pace.messages_per_s), state.pace.max_messages_per_s);
    parts.puts.show(Math.round(state.pace.puts_bytes_per_s / 1e6), state.pace.max_puts_bytes_per_s / 1e6);
    const s = state.service;
    parts.slow.setAttribute('aria-pressed', String(s.slow));
    say(parts.service, s.started ? `Calls to node c: ${count(s.answered)} answered, ${count(s.failed)} failed, ${count(s.ran_twice)} ran twice, ` +
      `${count(s.retried)} retried. Restarts: ${count(s.restarts)}.` : 'Either button adds a node c, and calls it.');
    const records = state.records.slice(-5).reverse().map(describe);
    if (parts.records.dataset.shown !== records.join('\n')) {
      parts.records.dataset.shown = records.join('\n');
      parts.records.replaceChildren(...records.map(text => make('li', {}, text)));
    }
  },

  railAction(endpoint, rail) {
    const cable = state?.cables.find(c => [c.address, c.target].some(a => a === rail.local || a === rail.remote));
    if (!cable) return null;
    return {label: cable.fault ? 'Press to heal its cable.' : 'Press to cut its cable.', run: () => toggle(cable)};
  },
};

function describe(r) {
  const stall = ms => ms >= 10 ? millis(ms) : '<10 ms';
  const detected = r.already_down ? 'the rail was already down' : after('detected', r.detected_ms, 'the rail stayed up');
  const rejoined = r.cut_again ? 'then cut again' : after('rejoined', r.rejoin_ms, 'did not rejoin');
  return `Cable ${r.rail}, ${r.cut}: ${detected}, longest stall ${stall(r.gap_ms)} (call ${stall(r.call_gap_ms)}, put ${stall(r.put_gap_ms)}), ${rejoined}`;
}

const after = (what, ms, otherwise) => ms === null ? otherwise : `${what} within ${millis(ms)}`;
const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
