// The page of a node: snapshots come as server-sent events, and are drawn. Nothing runs while the page is hidden.
//
// A panel of the application is a module at /panel/NAME.js whose default export has
//   title                          a heading
//   mount(root, act)               builds its part; act(command) sends a command, and throws what the program says against it
//   update(state, node)            draws its state, from the snapshot's panels
//   railAction(endpoint, rail)     optional: what a press on a rail does, {label, run}; null: nothing

import {Model, matches, nameOf, quantiles, works} from '/model.js';
import {Pager} from '/pager.js';
import {steadily} from '/steady.js';
import {Picture} from '/picture.js';
import {NICs} from '/nics.js';
import {Link} from '/link.js';
import {drawBanner} from '/banner.js';
import {Actors} from '/actors.js';
import {Cluster} from '/cluster.js';
import {Store} from '/store.js';
import {Outcomes, callsTile} from '/outcomes.js';
import {Peers} from '/peers.js';
import {Chart} from '/chart.js';
import {Table, say, stateCell, detailCell} from '/table.js';
import {bytes, rate, perSecond, count, micros, millis, span, clock, why, whyDown, visible} from '/format.js';
import names from '/panels.js';

const $ = id => document.getElementById(id);

const model = new Model();
const picture = new Picture($('picture'));
const chart = new Chart($('chart'), $('legend'));
const link = new Link(take, drawStatements);
const nics = new NICs(link);
const panels = [];
const pager = new Pager(redraw);
let shown = [];

const named = address => nameOf(model.node, address);
const actors = new Actors(named);
const cluster = new Cluster();
const store = new Store(link);
const outcomes = new Outcomes();
const peers = new Peers();

// colorOf are events in the color of the state that they lead to.
const colorOf = {RailUp: 'up', RailTrusted: 'up', EndpointUp: 'up', RailRejoined: 'probation', RailSuspect: 'suspect', RailDown: 'down',
  RailDegraded: 'suspect', RailRecovered: 'up', RailGaveUp: 'down', RailNeverUp: 'down', EndpointDown: 'down', MessageRefused: 'down'};

const condition = r => [r.state, r.role, r.degraded, r.drained && 'drained'].filter(Boolean).join(', ');
const trouble = r => r.reason ?? r.degraded_reason;
const tint = r => r.out_of_service ? '' : r.degraded && r.state === 'up' ? 'suspect' : r.state;

const tables = {
  rails: new Table($('rails'), 'Rails shown in the diagram', [
    {name: 'Peer', cell: r => r.endpoint.name}, {name: 'Rail', number: true, cell: r => String(r.rail)},
    {name: 'State', draw: (td, r) => stateCell(td, condition(r), trouble(r), tint(r))}, {name: 'Out', number: true, cell: r => rate(model.rail(r.endpoint.peer, r.rail).out)},
    {name: 'In', number: true, cell: r => rate(model.rail(r.endpoint.peer, r.rail).in)},
    {name: 'RTT', number: true, cell: r => micros(r.round_trip_us)}, {name: 'In flight', number: true, cell: r => bytes(r.in_flight_bytes)},
    {name: 'Loss', number: true, cell: r => (100 * (r.loss ?? 0)).toFixed(1) + ' %'},
    {name: 'Capacity', number: true, cell: r => r.rate_bytes_per_s ? rate(r.rate_bytes_per_s) : '–'}, {name: 'Weight', number: true, cell: r => Math.round(100 * r.weight) + ' %'},
    {name: 'Gen.', number: true, cell: r => count(r.generation)}, {name: 'Failures', number: true, cell: r => count(r.restarts)},
    {name: 'In state', number: true, cell: r => span(r.since_ms)}, {name: 'NICs', draw: (td, r) => detailCell(td, `${r.local} → ${r.remote}`, r.reason ? whyDown(r) : r.degraded_reason ?? '')},
  ]),
  failovers: new Table($('failovers'), 'Rail failures, newest first', [
    {name: 'Time', cell: f => clock(f.at)}, {name: 'Rail', number: true, cell: f => String(f.rail)}, {name: 'Peer', cell: f => named(f.peer)},
    {name: 'Stall', number: true, cell: f => f.gap_ms === null ? (f.ended ? '–' : 'ongoing') : millis(f.stall_ms ?? f.gap_ms)},
    {name: 'Rerouted', number: true, cell: f => bytes(f.rerouted_bytes)},
    {name: 'Downtime', number: true, cell: f => f.outage_ms === null ? (f.ended ? 'ended' : 'ongoing') : millis(f.outage_ms)},
    {name: 'Local', cell: f => f.local}, {name: 'Remote', cell: f => f.remote}, {name: 'Cause', wide: true, cell: f => why(f.cause)},
  ]),
  events: new Table($('events'), 'Events, newest first', [
    {name: 'Time', cell: e => clock(e.at)}, {name: 'Event', draw: (td, e) => stateCell(td, e.kind, '', colorOf[e.kind] ?? '')}, {name: 'Peer', cell: e => named(e.peer ?? '')},
    {name: 'Rail', number: true, cell: e => e.generation ? String(e.rail) : ''}, {name: 'NICs', cell: e => [e.local, e.remote].filter(Boolean).join(' → ')},
    {name: 'Cause', wide: true, cell: e => why(e.cause ?? '')},
  ]),
};

const tiles = new Map();
function tile(name, value, more) {
  let t = tiles.get(name);
  if (!t) {
    const root = document.createElement('div');
    root.className = 'tile';
    root.dataset.tile = name;
    t = ['what', 'value', 'more'].map(c => {
      const e = document.createElement('div');
      e.className = c;
      root.append(e);
      return e;
    });
    t[0].textContent = name;
    $('tiles').append(root);
    tiles.set(name, t);
  }
  say(t[1], value);
  say(t[2], more);
}

function drawTiles() {
  const r = model.rates, n = model.node, t = n.totals;
  const latency = q => q ? `p50 < ${micros(q.p50)}, p99 < ${micros(q.p99)}` : 'no latency samples';
  tile('Traffic out', r ? rate(r.out) : '–', bytes(t.bytes_out) + ' total');
  tile('Traffic in', r ? rate(r.in) : '–', bytes(t.bytes_in) + ' total');
  tile('Messages sent', r ? perSecond(r.sent) : '–', r?.messages ? 'acknowledged: ' + latency(r.messages) : count(t.messages_sent) + ' total');
  tile('Messages received', r ? perSecond(r.received) : '–', count(t.messages_received) + ' total');
  tile('Calls answered', ...callsTile(r, latency(quantiles(n.calls?.recent_times.buckets ?? []))));
  tile('Puts', r?.puts && r ? perSecond(r.puts.total * 1000 / Math.max(1, model.interval ?? 500)) : '0 /s', latency(r?.puts));
  tile('Gets', r?.gets ? perSecond(r.gets.total * 1000 / Math.max(1, model.interval ?? 500)) : '0 /s', latency(r?.gets));
  const open = n.endpoints.reduce((a, e) => a + e.operations_open, 0);
  tile('Operations in flight', count(open), `${count(t.operations_canceled)} canceled, ${count(t.operations_refused)} refused`);
  const m = n.memory;
  if (m) tile('Memory', bytes(m.messages + m.streams), `of ${bytes(m.limit)}, for unprocessed messages`);
  tile('Regions', count(n.regions.live), `of ${count(n.regions.limit)}`);
}

function drawHead() {
  const n = model.node;
  say($('node-name'), n.name);
  say($('node-facts'), `${n.address}${n.version === 'unknown' ? '' : ' · version ' + n.version} · up for ${span(Date.parse(n.at) - Date.parse(n.started))}`);
  const rails = n.endpoints.flatMap(e => e.rails), well = rails.filter(works).length;
  say($('health'), `${n.endpoints.length} peer${n.endpoints.length === 1 ? '' : 's'}, ${well} of ${rails.length} rails up`);
}

// drawStatements draws what depends on whether the data is current. It waits for no frame, since a hidden tab gets none.
function drawStatements() {
  drawBanner(link, model.node);
  if (model.node) nics.draw(model.node);
}

function drawChart() {
  const found = matches($('find').value), histories = [...model.history.values()].filter(h => found({...h, rails: [h]}));
  const charted = new Set(histories.map(h => h.peer)), rails = new Set(histories.map(h => `${h.peer}|${h.rail}`));
  const elsewhere = new Set(model.node.endpoints.map(e => e.peer)); // the peers on other pages of the diagram
  for (const e of shown) elsewhere.delete(e.peer);
  const by = $('group').value || (histories.length <= 10 ? 'rail' : charted.size <= 10 ? 'peer' : 'local');
  const several = [...model.history.values()].some(h => h.peer !== histories[0]?.peer);
  const group = {
    rail: h => [`${h.peer} ${String(h.rail).padStart(3, '0')}`, several ? `rail ${h.rail} to ${h.name}` : `rail ${h.rail}`],
    local: h => { const device = h.local.replace(/:\d+$/, ''); return [device, device]; },
    peer: h => [h.peer, h.name],
  }[by];
  const marks = model.node.failovers.filter(f => !$('find').value || rails.has(`${f.peer}|${f.rail}`)).map(f => Date.parse(f.at) / 1000);
  chart.draw(model.times, by === 'rail' ? histories.filter(h => !elsewhere.has(h.peer)) : histories, group, $('direction').value, marks);
}

function drawPanels() {
  for (const p of panels) {
    const state = model.node.panels?.[p.name];
    try {
      if (state) p.panel.update(state, model.node);
    } catch (error) { // a panel's bug must not stop the rest of a page that says it is live
      console.error(error);
    }
  }
}

// A snapshot is drawn in two frames, so that neither takes long: first what people look at, then what they read.
function drawFirst() {
  shown = pager.choose(model.node);
  drawHead();
  drawStatements();
  actors.draw(model.node);
  drawPanels();
  drawTiles();
  picture.draw(model.node, shown, (e, r) => model.rail(e.peer, r.rail));
}

function drawRest() {
  drawChart();
  cluster.draw(model.node);
  store.draw(model.node);
  outcomes.draw(model.node, model.rates);
  tables.rails.draw(shown.flatMap(e => e.rails.map(r => ({...r, endpoint: e}))), r => r.endpoint.peer + '|' + r.rail,
    model.node.endpoints.length && !shown.length ? 'No peer or NIC matches.' : 'No rails.');
  peers.draw(model.node);
  const failovers = [...model.node.failovers].reverse();
  tables.failovers.draw(failovers, f => `${f.at}|${f.peer}|${f.rail}|${f.generation}`, 'No failovers yet.');
  tables.events.draw([...model.node.events].reverse(), e => String(e.sequence), 'No events yet.');
  const news = model.fresh.filter(e => ['RailDown', 'RailRejoined', 'EndpointDown', 'EndpointUp'].includes(e.kind)).slice(-4);
  if (news.length) say($('news'), news.map(e => `${e.kind} ${named(e.peer)} rail ${e.rail} ${e.cause ?? ''}`).join('. '));
}

// timed does something, and gives how many milliseconds it took.
function timed(work) {
  const began = performance.now();
  work();
  return performance.now() - began;
}

let asked = false;
function redraw() {
  if (asked || !model.node) return;
  asked = true;
  requestAnimationFrame(() => {
    const first = timed(() => steadily(drawFirst));
    requestAnimationFrame(() => {
      asked = false;
      const told = document.documentElement.dataset; // for who measures the page
      told.drawMs = Math.max(first, timed(drawRest)).toFixed(1);
      told.drawn = String(Number(told.drawn ?? 0) + 1);
    });
  });
}

function take(json) {
  const node = JSON.parse(visible(json)), before = model.node;
  model.interval = before ? Date.parse(node.at) - Date.parse(before.at) : 500;
  model.take(node);
  redraw();
}

$('direction').onchange = $('group').onchange = redraw;
new ResizeObserver(redraw).observe($('picture'));

$('sign-in').onsubmit = event => {
  event.preventDefault();
  const token = event.target.token.value;
  event.target.reset();
  say($('sign-in-error'), '');
  link.signIn(token).catch(error => say($('sign-in-error'), error.message));
};

const theme = $('theme');
function applyTheme() {
  if (theme.value) document.documentElement.dataset.theme = theme.value;
  else delete document.documentElement.dataset.theme;
  chart.redo();
  redraw();
}
theme.value = localStorage.getItem('theme') ?? '';
theme.onchange = () => {
  localStorage.setItem('theme', theme.value);
  applyTheme();
};
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', applyTheme);
applyTheme();

function actionOf(e, r) {
  for (const p of panels) {
    const a = p.panel.railAction?.(e, r);
    if (a) return a;
  }
  return null;
}
picture.describe = (e, r) => actionOf(e, r)?.label ?? 'Select for details.';
picture.onRail = (e, r) => {
  picture.choose(e.peer, r.rail);
  const action = actionOf(e, r);
  if (action) action.run();
  else tables.rails.choose(e.peer + '|' + r.rail);
};

for (const name of names) {
  const panel = await import(`/panel/${name}.js`).then(m => m.default, error => { console.error(error); return null; });
  if (!panel) continue;
  const root = document.createElement('section');
  root.className = 'card';
  root.setAttribute('aria-label', panel.title);
  $('panels').append(root);
  panel.mount(root, command => link.post('/panel/' + name, command));
  panels.push({name, panel});
}
if (panels.some(p => p.panel.railAction)) {
  say($('picture-hint'), 'Click a cable to cut it, and again to heal it.');
  $('panels').after(document.querySelector('.pair')); // the diagram is then one of the panel's controls
}
link.start();
