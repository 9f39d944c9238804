// The members of the node's cluster, and this member's grains.

import {Table, say, stateCell} from '/table.js';
import {count, span, moment} from '/format.js';

const $ = id => document.getElementById(id);

const colorOf = {up: 'up', leaving: 'probation', no_quorum: 'suspect', silent: 'down', failed: 'down'};
const stateOf = member => member.state === 'no_quorum' ? 'up, no quorum' : member.state;
const urgency = member => ['leaving', 'no_quorum', 'silent', 'failed'].indexOf(member.state);

function facts(c, members) {
  const parts = [`members: ${count(members.length)}`];
  if (!c?.quorum) return parts[0]; // another provider than package membership
  return [c.name, ...parts, `${c.has_quorum ? 'quorum' : 'no quorum'} (${count(c.answering)} answer, ${count(c.quorum)} needed)`,
    `failed: ${count(c.members_failed)}`, `left: ${count(c.members_left)}`, `quorum losses: ${count(c.quorum_losses)}`].join(' · ');
}

export class Cluster {
  #now = 0;

  #members = new Table($('members'), 'Members of the cluster, those in trouble first', [
    {name: 'Member', id: true, cell: m => m.address}, {name: 'State', draw: (td, m) => stateCell(td, stateOf(m), '', colorOf[m.state] ?? '')},
    {name: 'For', number: true, cell: m => span(Math.max(0, this.#now - Date.parse(m.since)))}, {name: 'Since', cell: m => moment(m.since)},
  ]);

  #grains = new Table($('grains'), 'Grains on this member, by kind', [
    {name: 'Kind of grain', id: true, cell: k => k.kind}, {name: 'Running here', number: true, cell: k => count(k.running)},
    {name: 'Activations', number: true, cell: k => count(k.activations)}, {name: 'Failed starts', number: true, cell: k => count(k.failed_starts)},
  ]);

  draw(node) {
    const members = node.members ?? [], kinds = node.grains ?? [];
    $('cluster').hidden = !node.cluster?.quorum && !members.length && !kinds.length;
    this.#now = Date.parse(node.at);
    say($('cluster-facts'), facts(node.cluster, members));
    this.#members.draw([...members, ...node.failed_members ?? []].sort((a, b) => urgency(b) - urgency(a)), m => 'member ' + m.id, 'No members.');
    $('grains').parentNode.hidden = !kinds.length;
    // Two kinds that are not valid UTF-8 can have the same name here.
    this.#grains.draw(kinds.map((k, i) => ({...k, key: 'kind ' + i})), k => k.key, '');
  }
}
