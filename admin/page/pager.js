// The pager chooses the peers of the diagram. Failed rails decide which page a peer is on, but never its place among the others there.

import {say} from '/table.js';
import {findPeers, works} from '/model.js';

const $ = id => document.getElementById(id);
const railsShown = 40; // at a time: so many stay readable, and cheap to draw
const peersShown = 12;

const healthy = e => e.rails.every(works);

function paginate(peers) {
  const pages = [[]];
  let rails = 0;
  for (const e of peers) {
    const page = pages.at(-1);
    if (page.length === peersShown || page.length && rails + e.rails.length > railsShown) {
      pages.push([]);
      rails = 0;
    }
    pages.at(-1).push(e);
    rails += e.rails.length;
  }
  return pages;
}

export class Pager {
  #page = 0;
  #places = new Map(); // by address, in the order in which the peers have appeared

  // onChange follows each turn of a page, and each change of the search.
  constructor(onChange) {
    const turn = by => () => {
      this.#page += by;
      onChange();
    };
    $('before').onclick = turn(-1);
    $('after').onclick = turn(1);
    $('find').oninput = () => turn(-this.#page)();
  }

  #place(endpoints) {
    const present = new Set(endpoints.map(e => e.peer));
    const added = endpoints.filter(e => !this.#places.has(e.peer)).sort((a, b) => healthy(a) - healthy(b) || (a.peer < b.peer ? -1 : 1));
    const order = [...[...this.#places.keys()].filter(peer => present.has(peer)), ...added.map(e => e.peer)];
    this.#places = new Map(order.map((peer, place) => [peer, place]));
  }

  // choose draws the pager, and returns the peers of the current page.
  choose(node) {
    this.#place(node.endpoints);
    const place = e => this.#places.get(e.peer) ?? this.#places.size, byPlace = (a, b) => place(a) - place(b);
    const found = findPeers(node, $('find').value);
    const pages = paginate(found.toSorted((a, b) => healthy(a) - healthy(b) || byPlace(a, b)));
    this.#page = Math.max(0, Math.min(this.#page, pages.length - 1));
    const shown = pages[this.#page], first = pages.slice(0, this.#page).flat().length;
    $('before').ariaDisabled = String(this.#page === 0); // a disabled button would lose the focus
    $('after').ariaDisabled = String(this.#page === pages.length - 1);
    say($('where'), found.length ? `${first + 1} to ${first + shown.length} of ${found.length}` : 'none');
    const known = node.endpoints.length + (node.lost_peers?.length ?? 0) + Object.keys(node.past_names ?? {}).length;
    document.querySelector('.filter label').hidden = known < 2 && known === node.endpoints.length && !$('find').value;
    document.querySelector('.pager').hidden = pages.length === 1;
    return shown.sort(byPlace);
  }
}
