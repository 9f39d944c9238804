// The table of all peers, which can be searched and sorted, and that of the calls to them.

import {Table, say, meterCell, detailCell} from '/table.js';
import {findPeers, works, quantiles, callTime} from '/model.js';
import {bytes, count, micros, nanos} from '/format.js';

const $ = id => document.getElementById(id);
const step = 20; // peers that are listed at first, and added by the button
const callsShown = 5;

const natural = new Intl.Collator('en', {numeric: true}).compare;
const slowest = e => callTime(e.calls?.slowest);
const used = e => e.under_way_bytes / (e.window_bytes || 1);
const counter = (name, key) => ({name, number: true, key, cell: e => count(key(e))});

// A column's key sorts it: text in ascending order, and numbers in descending order, so that the worst or busiest peer is first.
const columns = [
  {name: 'Peer', id: true, key: e => e.name, cell: e => e.name}, {name: 'Address', key: e => e.peer, cell: e => e.peer},
  {name: 'Rails up', number: true, key: e => e.rails.filter(r => !works(r)).length, cell: e => `${e.rails.filter(works).length} of ${e.rails.length}`},
  {...counter('Independent paths', e => e.independent_paths), key: e => -e.independent_paths},
  {name: 'Slowest call', number: true, key: slowest, cell: e => slowest(e) ? nanos(slowest(e)) : '–'},
  {name: 'Window in use', key: used, draw: (td, e) => meterCell(td, used(e), `${bytes(e.under_way_bytes)} of ${bytes(e.window_bytes)}`)},
  counter('Blocked sends', e => e.window_full), counter('Ops open', e => e.operations_open), counter('Ops done', e => e.operations_completed),
  counter('Msgs out', e => e.messages_sent), counter('Msgs in', e => e.messages_received),
];

const causes = {credit: 'waiting for credit', network: 'in the network', target: 'at the target'};

function callRow(e) {
  const c = e.calls, s = c.slowest;
  const notes = [s.open && 'still open', s.estimated && 'estimated'].filter(Boolean).join(', ');
  return {peer: e.peer, name: e.name, ...c, recent: quantiles(c.recent_times.buckets), why: `${causes[s.cause] ?? s.cause}${notes && ` (${notes})`}`};
}

const part = (name, key) => ({name, number: true, cell: c => nanos(c.slowest.parts[key])});
const quantile = name => ({name, number: true, cell: c => c.recent ? '< ' + micros(c.recent[name]) : '–'});

// A peer without a session has no figures, and is listed last.
const orGone = (column, index) => index < 2 ? column : {...column, draw(td, e) {
  if (e.gone) say(td, index === 2 ? e.gone : '–');
  else if (column.draw) column.draw(td, e);
  else say(td, column.cell(e));
}};

export class Peers {
  #table = new Table($('peers'), 'Peers', columns.map(orGone), column => this.#sortBy(column));
  #calls = new Table($('calls'), 'Peers with the slowest calls', [
    {name: 'Peer', id: true, cell: c => c.name}, quantile('p50'), quantile('p99'), {name: 'Open', number: true, cell: c => count(c.open)},
    {name: 'Unanswered', number: true, cell: c => count(c.unanswered)}, {name: 'Slowest', number: true, cell: c => nanos(callTime(c.slowest))},
    part('Credit', 'credit_ns'), part('Network', 'network_ns'), part('Target', 'target_ns'),
    {name: 'Mostly', wide: true, cell: c => c.why, draw: (td, c) => detailCell(td, c.why, 'actor ' + c.slowest.actor)},
  ]);
  #node = {endpoints: []};
  #column = 0;
  #reversed = false;
  #limit = step;

  constructor() {
    $('peer-sort').append(...columns.map(c => new Option(c.name)));
    $('peer-sort').onchange = () => this.#sortBy($('peer-sort').selectedIndex);
    $('peer-find').oninput = () => this.draw();
    $('peer-more').onclick = () => {
      this.#limit += step;
      this.draw();
    };
  }

  #sortBy(column) {
    this.#reversed = column === this.#column && !this.#reversed;
    $('peer-sort').selectedIndex = this.#column = column;
    this.draw();
  }

  draw(node = this.#node) {
    this.#node = node;
    const find = $('peer-find').value, found = findPeers(node, find), {key} = columns[this.#column], sign = this.#reversed ? -1 : 1;
    const text = this.#column < 2, compare = (a, b) => text ? natural(key(a), key(b)) : a.gone ? 0 : key(b) - key(a);
    const sorted = found.toSorted((a, b) => !b.gone - !a.gone || sign * compare(a, b) || natural(a.name, b.name));
    this.#table.draw(sorted.slice(0, this.#limit), e => `${e.peer}|${!e.gone}`, find ? 'No peer matches.' : 'No peers yet.');
    this.#table.markSorted(this.#column, text !== this.#reversed);
    say($('peer-count'), `${Math.min(this.#limit, found.length)} of ${found.length}`);
    $('peer-more').hidden = found.length <= this.#limit;
    const called = found.filter(slowest).sort((a, b) => slowest(b) - slowest(a)).slice(0, callsShown);
    $('calls').parentNode.hidden = called.length === 0;
    this.#calls.draw(called.map(callRow), c => c.peer, '');
    const among = $('peer-find').value.trim() ? ` to peers that match “${$('peer-find').value}”` : '';
    say($('call-facts'), called.length ? `The last 5 to 10 seconds${among}. Credit, network and target divide the slowest call.` : `No recent calls${among || ' to other nodes'}.`);
  }
}
