// The store of the node's durable grains, and the messages and reminders that keep failing, each with a button that drops it.

import {Table, say, detailCell} from '/table.js';
import {count, span, clock} from '/format.js';

const $ = id => document.getElementById(id);

const describe = f => f.sender ? `the message ${f.type} from ${f.sender} to ${f.grain}` : `the reminder ${f.reminder} of ${f.grain}`;

export class Store {
  #link;
  #now = 0;

  #table = new Table($('failures'), 'Messages and reminders that keep failing, the oldest first', [
    {name: 'Grain', id: true, cell: f => f.grain},
    {name: 'Message', id: true, draw: (td, f) => detailCell(td, f.type, f.sender ? 'from ' + f.sender : 'reminder ' + f.reminder)},
    {name: 'Failing for', number: true, cell: f => span(Math.max(0, this.#now - Date.parse(f.since)))},
    {name: 'Error', wide: true, cell: f => f.error}, {name: 'Action', draw: (td, f) => this.#button(td, f)},
  ]);

  constructor(link) {
    this.#link = link;
    $('drop-cancel').onclick = () => $('drop-dialog').close();
  }

  draw(node) {
    const store = node.store ?? {}, failures = store.failures ?? [];
    $('store').hidden = !store.in_use;
    this.#now = Date.parse(node.at);
    say($('store-facts'), `${store.unusable ?? 'the store is usable'} · failing messages and reminders: ${count(store.failing ?? 0)}` +
      (store.failing > failures.length ? `, of which the oldest ${count(failures.length)} are listed` : ''));
    $('failures').parentNode.hidden = !failures.length;
    this.#table.draw(failures, f => 'failure ' + f.id, '');
  }

  #button(td, failure) {
    const button = td.firstChild ?? td.appendChild(document.createElement('button'));
    say(button, 'Drop');
    button.ariaLabel = 'Drop ' + describe(failure);
    button.onclick = () => this.#confirm(failure);
  }

  // The dialog keeps its own failure, since the rows can move while it is open.
  #confirm(failure) {
    say($('drop-question'), `Drop ${describe(failure)}? It will never be handled, and this cannot be undone.`);
    $('drop-confirm').onclick = () => {
      $('drop-dialog').close();
      this.#drop(failure);
    };
    $('drop-dialog').showModal();
  }

  async #drop(failure) {
    say($('drop-result'), '');
    say($('drop-error'), '');
    try {
      await this.#link.post('/api/drop', new URLSearchParams({id: failure.id}));
      say($('drop-result'), `At ${clock(Date.now())}, ${describe(failure)} was dropped.`);
      $('h-store').focus(); // the button goes with its row
    } catch (error) {
      say($('drop-error'), `At ${clock(Date.now())}, dropping ${describe(failure)} ${error.status ? 'failed' : 'got no answer'}: ${error.message}`);
    }
  }
}
