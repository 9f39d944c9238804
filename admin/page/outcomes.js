// The rates of this node's calls, by their outcome.

import {Table} from '/table.js';
import {count, perSecond} from '/format.js';

const columns = {answered: 'Answered', errors: 'Answered with an error', not_run: 'Not run', unknown: 'Unknown outcome', canceled: 'Canceled by the caller'};

// outcomeRates returns the calls per second between two snapshots, by kind. diff returns the rate of one counter.
export function outcomeRates(before, node, diff) {
  const old = new Map((before.outcomes ?? []).map(o => [o.kind, o]));
  return new Map((node.outcomes ?? []).map(o => [o.kind,
    Object.fromEntries(Object.keys(columns).map(name => [name, diff(o[name] ?? 0, old.get(o.kind)?.[name] ?? 0)]))]));
}

// callsTile returns the tile's two lines, from the same rates as the table. The latency is left out if it may be that of failures.
export function callsTile(rates, latency) {
  if (!rates) return ['–', ''];
  const sum = (...fields) => [...rates.outcomes.values()].flatMap(o => fields.map(field => o[field])).reduce((a, b) => a + b, 0);
  const answered = sum('answered', 'errors') + rates.futures, failed = sum('not_run', 'unknown');
  return [perSecond(answered), failed ? perSecond(failed) + ' not answered' : answered ? latency : 'no latency samples'];
}

export class Outcomes {
  #element = document.getElementById('outcomes');

  #table = new Table(this.#element, 'Calls from this node by their outcome: the rate, and the total', [
    {name: 'Calls to', id: true, cell: o => o.kind || '(actors)'},
    ...Object.entries(columns).map(([field, name]) => ({
      name, number: true, cell: o => `${o.rates ? perSecond(o.rates[field]) : '–'} (${count(o[field] ?? 0)})`,
    })),
  ]);

  draw(node, rates) {
    const rows = (node.outcomes ?? []).map((o, i) => ({...o, key: 'kind ' + i, rates: rates?.outcomes.get(o.kind)}));
    this.#element.parentNode.hidden = !rows.length;
    this.#table.draw(rows, o => o.key, '');
  }
}
