// The rates of this node's calls, by their outcome.

import {Table} from '/table.js';
import {count, perSecond} from '/format.js';

const columns = {answered: 'Answered', errors: 'Answered with an error', not_run: 'Not run', unknown: 'Unknown outcome'};

// outcomeRates returns the calls per second between two snapshots, by kind. diff returns the rate of one counter.
export function outcomeRates(before, node, diff) {
  const old = new Map((before.outcomes ?? []).map(o => [o.kind, o]));
  return new Map((node.outcomes ?? []).map(o => [o.kind,
    Object.fromEntries(Object.keys(columns).map(name => [name, diff(o[name], old.get(o.kind)?.[name] ?? 0)]))]));
}

export class Outcomes {
  #element = document.getElementById('outcomes');

  #table = new Table(this.#element, 'Calls from this node by their outcome: the rate, and the total', [
    {name: 'Calls to', id: true, cell: o => o.kind || '(actors)'},
    ...Object.entries(columns).map(([field, name]) => ({
      name, number: true, cell: o => `${o.rates ? perSecond(o.rates[field]) : '–'} (${count(o[field])})`,
    })),
  ]);

  draw(node, rates) {
    const rows = (node.outcomes ?? []).map((o, i) => ({...o, key: 'kind ' + i, rates: rates?.outcomes.get(o.kind)}));
    this.#element.parentNode.hidden = !rows.length;
    this.#table.draw(rows, o => o.key, '');
  }
}
