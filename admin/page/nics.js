// The table of local NICs, with the buttons that drain them. What it says about a NIC comes from the newest snapshot, never from a click.

import {Table, say} from '/table.js';
import {clock} from '/format.js';

const $ = id => document.getElementById(id);

export class NICs {
  #link;
  #node = null;
  #pending = new Set(); // the names of the NICs whose drains the node has yet to confirm
  // #failure is that of the last request: {nic, text, mayForce, situation}. It is shown until the situation changes.
  #failure = null;

  #table = new Table($('nics'), 'The NICs of this node', [
    {name: 'NIC', cell: n => n.name}, {name: 'Address', cell: n => n.address || 'absent'}, {name: 'Role', cell: n => n.role},
    {name: 'State', cell: n => this.#stateOf(n)}, {name: 'Maintenance', draw: (td, n) => this.#button(td, n)},
  ]);

  constructor(link) {
    this.#link = link;
    $('drain-force').onclick = () => this.#request('drain', this.#failure.nic, true);
  }

  #stateOf(nic) {
    return !nic.drained ? 'in service' : nic.in_use || this.#pending.has(nic.name) ? 'draining' : 'drained';
  }

  // #situation is what a failed request for a NIC is about: this run of the node, and whether the NIC is drained.
  #situation(name) {
    return [this.#node.incarnation, this.#node.nics?.some(n => n.name === name && this.#stateOf(n) === 'drained')].join();
  }

  #advice(nics) {
    if (this.#link.state !== 'live') return 'There is no current data. Do not unplug a NIC.';
    const sentences = nics.map(n => ({
      drained: `${n.name} is drained and can be unplugged.`, draining: `${n.name} may still carry traffic. Do not unplug it.`,
    })[this.#stateOf(n)]);
    return [...new Set(sentences.filter(Boolean))].join(' ') || (nics.length ? 'All NICs are in service.' : '');
  }

  draw(node = this.#node) {
    if (node.incarnation !== this.#node?.incarnation) this.#pending = new Set();
    this.#node = node;
    const nics = node.nics ?? [], last = this.#failure, force = $('drain-force');
    if (last && last.situation !== this.#situation(last.nic)) this.#failure = null;
    this.#table.draw(nics, n => n.name + '|' + n.address, 'No NICs are reported.');
    say($('drain-result'), this.#advice(nics));
    say($('drain-error'), this.#failure?.text ?? '');
    if (this.#failure?.mayForce) say(force, `Drain ${last.nic} anyway, and cut off every peer that has no other path`);
    else if (document.activeElement === force) [...$('nics').querySelectorAll('button')].find(b => b.value === force.value)?.focus();
    force.hidden = !this.#failure?.mayForce;
  }

  #button(td, nic) {
    const button = td.firstChild ?? td.appendChild(document.createElement('button')), label = nic.drained ? 'Undrain' : 'Drain';
    say(button, label);
    button.value = nic.name;
    button.ariaLabel = `${label} ${nic.name}`;
    button.onclick = () => this.#request(label.toLowerCase(), nic.name, false);
  }

  async #request(action, nic, force) {
    const pending = this.#pending, situation = this.#situation(nic);
    this.#failure = null;
    if (action === 'drain') pending.add(nic);
    this.draw();
    try {
      await this.#link.post('/api/' + action, new URLSearchParams({nic, force}));
    } catch (error) {
      const text = `At ${clock(Date.now())}, the ${action} ${error.status ? 'failed' : `of ${nic} got no answer`}: ${error.message}`;
      this.#failure = {nic, text, mayForce: error.status === 409, situation};
      $('drain-force').value = nic;
    }
    pending.delete(nic);
    if (this.#failure) this.draw(); // otherwise the next snapshot has the result
  }
}
