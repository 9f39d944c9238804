// The table of local NICs, with the buttons that drain them.

import {Table, say} from '/table.js';

export class NICs {
  #table;
  #result;
  #force;
  #list = [];
  #draining = new Set();

  // result shows the outcome of the last request. force is a button that appears when a drain was refused.
  constructor(table, result, force) {
    this.#result = result;
    this.#force = force;
    this.#table = new Table(table, 'The NICs of this node', [
      {name: 'NIC', cell: n => n.name}, {name: 'Address', cell: n => n.address || 'absent'}, {name: 'Role', cell: n => n.role},
      {name: 'State', cell: n => this.#draining.has(n.name) ? 'draining' : n.drained ? 'drained' : 'in service'},
      {name: 'Maintenance', draw: (td, n) => this.#button(td, n)},
    ]);
  }

  draw(list = this.#list) {
    this.#list = list;
    this.#table.draw(list, n => n.name + '|' + n.address, 'No NICs are reported.');
  }

  #button(td, nic) {
    const button = td.firstChild ?? td.appendChild(document.createElement('button')), label = nic.drained ? 'Undrain' : 'Drain';
    say(button, label);
    button.ariaLabel = `${label} ${nic.name}`;
    button.onclick = () => this.#request(label.toLowerCase(), nic.name, false);
  }

  async #request(action, nic, force) {
    this.#force.hidden = true;
    say(this.#result, '');
    if (action === 'drain') this.#draining.add(nic);
    this.draw();
    try {
      const answer = await fetch('/api/' + action, {method: 'POST', body: new URLSearchParams({nic, force})});
      const text = await answer.text();
      say(this.#result, !answer.ok ? text : action === 'drain' ? `${nic} is drained and can be unplugged.` : `${nic} is back in service.`);
      this.#force.hidden = answer.status !== 409;
      this.#force.onclick = () => this.#request(action, nic, true);
    } catch (error) {
      say(this.#result, `The node did not answer: ${error.message}`);
    }
    this.#draining.delete(nic);
  }
}
