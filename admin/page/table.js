// Tables whose rows are kept from one snapshot to the next: only what has changed is written.

const classOf = column => column.number ? 'number' : column.wide ? 'wide' : column.id ? 'id' : '';

export class Table {
  #table;
  #body;
  #rows = new Map();
  #columns;

  // Columns are {name, number, wide, id, cell: row → text, draw: (td, row)}. id marks a name that users choose, which may be long.
  // With onSort, each heading is a button that calls it with the column's index.
  constructor(table, caption, columns, onSort) {
    this.#table = table;
    this.#columns = columns;
    const title = table.createCaption();
    title.className = 'hidden';
    title.textContent = caption;
    const head = table.createTHead().insertRow();
    for (const c of columns) {
      const th = document.createElement('th');
      th.scope = 'col';
      const label = onSort ? th.appendChild(document.createElement('button')) : th;
      label.textContent = c.name;
      if (onSort) label.onclick = () => onSort(th.cellIndex);
      th.className = classOf(c);
      head.append(th);
    }
    this.#body = table.createTBody();
  }

  draw(rows, keyOf, empty) {
    const seen = new Set();
    let next = this.#body.firstChild;
    for (const row of rows) {
      const key = keyOf(row);
      seen.add(key);
      let tr = this.#rows.get(key);
      if (!tr) {
        tr = this.#make();
        this.#rows.set(key, tr);
      }
      if (tr === next) next = next.nextSibling;
      else this.#body.insertBefore(tr, next);
      this.#columns.forEach((c, i) => c.draw ? c.draw(tr.cells[i], row) : say(tr.cells[i], c.cell(row)));
    }
    for (const [key, tr] of this.#rows) if (!seen.has(key)) { tr.remove(); this.#rows.delete(key); }
    // A wide column in which nothing stands would only push the others out.
    this.#table.classList.toggle('nowhy', !this.#columns.some(c => c.wide && rows.some(row => c.cell(row))));
    this.#none(rows.length === 0, empty);
  }

  #make() {
    const tr = document.createElement('tr');
    for (const c of this.#columns) {
      const td = tr.insertCell();
      td.className = classOf(c);
      td.dataset.name = c.name; // a phone has no room for a line of names above
    }
    return tr;
  }

  #none(is, text) {
    if (is && !this.#body.firstChild) {
      const td = this.#body.insertRow().insertCell();
      td.colSpan = this.#columns.length;
      td.className = 'quiet';
      td.textContent = text;
      this.#rows.set('', this.#body.firstChild);
    }
  }

  markSorted(column, ascending) {
    for (const th of this.#table.tHead.rows[0].cells) th.ariaSort = th.cellIndex !== column ? null : ascending ? 'ascending' : 'descending';
  }

  // choose marks a row, and brings it into sight.
  choose(key) {
    for (const [k, tr] of this.#rows) tr.classList.toggle('chosen', k === key);
    this.#rows.get(key)?.scrollIntoView({block: 'nearest'});
  }
}

export function say(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// stateCell shows a rail's state in its color, or another word in the color of a state.
export function stateCell(td, state, reason, color = state) {
  let s = td.firstChild;
  if (!s) td.append(s = document.createElement('span'));
  const kind = 'state ' + color;
  if (s.className !== kind) s.className = kind;
  say(s, state);
  if (s.title !== (reason ?? '')) s.title = reason ?? '';
}

// detailCell shows a text, and another one below it that there need not be.
export function detailCell(td, text, detail) {
  if (!td.firstChild) {
    td.append(document.createElement('div'), document.createElement('div'));
    td.lastChild.className = 'detail';
  }
  say(td.firstChild, text);
  say(td.lastChild, detail);
  if (td.title !== detail) td.title = detail;
}

// meterCell shows how full something is.
export function meterCell(td, part, text) {
  let m = td.firstChild;
  if (!m) {
    td.append(m = document.createElement('span'), document.createTextNode(''));
    m.className = 'meter';
    m.append(document.createElement('span'));
  }
  m.firstChild.style.width = Math.round(100 * Math.min(1, part)) + '%';
  if (td.lastChild.data !== ' ' + text) td.lastChild.data = ' ' + text;
}
