// The members of the node's cluster, this member's grains, and the node's topics.

import {Table, say, stateCell} from '/table.js';
import {count, span, moment} from '/format.js';

const $ = id => document.getElementById(id);

const colorOf = {up: 'up', leaving: 'probation', no_quorum: 'suspect', silent: 'down', failed: 'down'};
const stateOf = member => member.state === 'no_quorum' ? 'up, no quorum' : member.state;
const urgency = member => ['leaving', 'no_quorum', 'silent', 'failed'].indexOf(member.state);
const voterOf = (member, voters) => ({'-1': '', 0: 'yes, breaks a tie'})[voters.indexOf(member.address)] ?? 'yes';

function facts(c, members) {
  const parts = [`members: ${count(members.length)}`];
  if (!c?.quorum) return parts[0]; // another provider than package membership
  return [c.name, ...parts, `${c.has_quorum ? 'quorum' : 'no quorum'} (${count(c.answering)} answer, ${count(c.quorum)} needed)`,
    `further failures that it survives: ${count(c.spare)}`,
    `failed: ${count(c.members_failed)}`, `left: ${count(c.members_left)}`, `quorum losses: ${count(c.quorum_losses)}`].join(' · ');
}

export class Cluster {
  #now = 0;
  #voters = [];

  #members = new Table($('members'), 'Members of the cluster, those in trouble first', [
    {name: 'Member', id: true, cell: m => m.address}, {name: 'State', draw: (td, m) => stateCell(td, stateOf(m), '', colorOf[m.state] ?? '')},
    {name: 'Voter', cell: m => voterOf(m, this.#voters)},
    {name: 'For', number: true, cell: m => m.since ? span(Math.max(0, this.#now - Date.parse(m.since))) : ''},
    {name: 'Since', cell: m => m.since ? moment(m.since) : ''},
  ]);

  #grains = new Table($('grains'), 'Grains on this member, by kind', [
    {name: 'Kind of grain', id: true, cell: k => k.kind}, {name: 'Running here', number: true, cell: k => count(k.running)},
    {name: 'Activations', number: true, cell: k => count(k.activations)}, {name: 'Failed starts', number: true, cell: k => count(k.failed_starts)},
  ]);

  #topics = new Table($('topics'), 'Topics and subscribers on this node', [
    {name: 'Topics here', number: true, cell: t => count(t.running)}, {name: 'Subscribers', number: true, cell: t => count(t.subscribers)},
    {name: 'Greatest lag', number: true, cell: t => count(t.lag)}, {name: 'In topic', id: true, cell: t => t.lag_topic ?? ''},
    {name: 'Gaps', number: true, cell: t => count(t.gaps)},
  ]);

  draw(node) {
    const members = node.members ?? [], kinds = node.grains ?? [];
    $('cluster').hidden = !node.cluster?.quorum && !members.length && !kinds.length;
    this.#now = Date.parse(node.at);
    say($('cluster-facts'), facts(node.cluster, members));
    this.#voters = node.voters ?? [];
    const rows = [...members, ...node.failed_members ?? []];
    for (const address of node.missing_voters ?? []) { // a member that has restarted may never have met them
      if (!rows.some(m => m.address === address)) rows.push({address, id: address, state: 'silent'});
    }
    this.#members.draw(rows.sort((a, b) => urgency(b) - urgency(a)), m => 'member ' + m.id, 'No members.');
    $('grains').parentNode.hidden = !kinds.length;
    // Two kinds that are not valid UTF-8 can have the same name here.
    this.#grains.draw(kinds.map((k, i) => ({...k, key: 'kind ' + i})), k => k.key, '');
    $('topics').parentNode.hidden = !node.topics;
    this.#topics.draw(node.topics ? [node.topics] : [], () => 'topics', '');
  }
}
