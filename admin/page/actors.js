// The tables of actors: backlogs, lost messages, refused calls and restarts.

import {Table, say, detailCell, stateCell} from '/table.js';
import {bytes, count, nanos, perSecond, clock} from '/format.js';

const $ = id => document.getElementById(id);

export class Actors {
  #backlogs;
  #losses;
  #overloads;
  #restarts;

  // named returns a peer's name for its address.
  constructor(named) {
    const senders = b => b.senders.map(s => `${named(s.peer)} (${count(s.messages)})`).join(', ') +
      (b.peers > b.senders.length ? ` and ${count(b.peers - b.senders.length)} more` : '');
    const actor = {name: 'Actor', id: true, cell: row => row.actor};
    this.#backlogs = new Table($('backlogs'), 'Actors with the oldest and longest backlogs', [
      actor,
      {name: 'Oldest', number: true, draw: (td, b) => stateCell(td, b.age_ns ? nanos(b.age_ns) : 'new', '', b.age_ns >= 1e9 ? 'suspect' : '')},
      {name: 'Messages', number: true, cell: b => count(b.messages)}, {name: 'Memory', number: true, cell: b => bytes(b.bytes)},
      {name: 'Arriving', number: true, cell: b => perSecond(b.arrived_per_s)}, {name: 'Processed', number: true, cell: b => perSecond(b.processed_per_s)},
      {name: 'Fed by', wide: true, cell: senders},
    ]);
    this.#losses = new Table($('losses'), 'Lost messages of the last ten minutes', [
      actor, {name: 'Lost', number: true, cell: l => count(l.count)}, {name: 'Last', cell: l => clock(l.last)},
      {name: 'Peer', cell: l => `${l.inbound ? 'from' : 'to'} ${named(l.peer)}`},
      {name: 'Cause', wide: true, cell: l => l.cause, draw: (td, l) => detailCell(td, l.cause.replaceAll('_', ' '), l.error ?? '')},
    ]);
    this.#overloads = new Table($('overloads'), 'Calls that overloaded actors have refused in the last ten minutes', [
      actor, {name: 'Refused calls', number: true, cell: o => count(o.count)}, {name: 'Last', cell: o => clock(o.last)},
    ]);
    this.#restarts = new Table($('restarts'), 'Restarts of the last ten minutes', [
      actor, {name: 'Restarts', number: true, cell: r => count(r.count)}, {name: 'Last', cell: r => clock(r.last)},
      {name: 'Reason', wide: true, cell: r => r.reason},
    ]);
  }

  draw(node) {
    const a = node.actors ?? {}, m = node.memory;
    const lost = Object.values(a.lost ?? {}).reduce((sum, n) => sum + n, 0);
    say($('actor-facts'), `Backlogs: ${count(a.backlogged ?? 0)}` + (m ? ` · memory: ${bytes(m.messages + m.streams)} of ${bytes(m.limit)}` : '') +
      ` · lost messages: ${count(lost)} · refused calls: ${count(a.shed ?? 0)} · restarts: ${count(a.restarted ?? 0)}`);
    for (const [id, table, rows, key] of [
      ['backlogs', this.#backlogs, a.backlogs, b => 'actor ' + b.actor],
      ['losses', this.#losses, a.losses, l => [l.actor, l.peer, l.inbound, l.cause].join('|')],
      ['overloads', this.#overloads, a.overloads, o => 'actor ' + o.actor],
      ['restarts', this.#restarts, a.restarts, r => 'actor ' + r.actor],
    ]) {
      $(id).parentNode.hidden = !rows?.length;
      table.draw(rows ?? [], key, '');
    }
  }
}
