// The volume on its node's page: who is primary, who has all of it, how far a fill is.

import {Table, say, meterCell} from '/table.js';
import {bytes, count} from '/format.js';

let parts = {};

function make(name, text = '') {
  const e = document.createElement(name);
  e.textContent = text;
  return e;
}

// membersOf puts together what the council, the primary and the rails say of each member.
function membersOf(s) {
  return [...s.Roster.Members ?? [], ...s.Roster.Joining ?? []].map(name => {
    const here = name === s.Node, sight = (s.Peers ?? []).find(p => p.Name === name);
    const rails = here ? null : s.Members?.find(m => m.Member === name)?.Rails ?? [];
    const inSync = (s.Roster.InSync ?? []).includes(name);
    return {name, here, sight, rails, inSync, primary: name === s.Primary, degraded: (s.Degraded ?? []).includes(name)};
  });
}

const works = r => r.State === 'up' || r.State === 'probation';

function roleOf(m) {
  if (m.rails && !m.rails.some(works)) return 'unreachable';
  if (m.primary) return 'primary';
  if (m.sight?.Filling) return 'resyncing';
  if (!m.inSync) return 'out of sync';
  return m.degraded ? 'lagging' : 'in sync';
}

export default {
  title: 'Replicated volume',

  mount(root, act) {
    const head = make('div'), heading = make('h2');
    head.className = 'head';
    parts = {heading, facts: make('p'), answer: make('p'), waiting: make('p'), verify: make('button', 'Compare all copies')};
    parts.facts.className = parts.answer.className = 'quiet';
    parts.answer.setAttribute('role', 'status');
    parts.verify.type = 'button';
    parts.verify.onclick = async () => {
      try {
        await act('verify');
        say(parts.answer, 'All copies are being compared and repaired. The log will have the result.');
      } catch (error) {
        say(parts.answer, error.message);
      }
    };
    head.append(heading, parts.facts, parts.verify);
    const scroll = make('div'), table = make('table');
    scroll.className = 'scroll';
    scroll.tabIndex = 0;
    scroll.setAttribute('role', 'group');
    scroll.setAttribute('aria-label', 'Members of the volume');
    scroll.append(table);
    root.append(head, parts.waiting, parts.answer, scroll);
    parts.members = new Table(table, 'Members of the volume', [
      {name: 'Member', cell: m => m.name + (m.here ? ' (this node)' : '')}, {name: 'Role', cell: roleOf},
      {name: 'Rails', cell: m => m.rails ? `${m.rails.filter(works).length} of ${m.rails.length}` : '–'},
      {name: 'Records behind', number: true, cell: m => m.sight ? count(m.sight.Behind) : '–'},
      {name: 'Copied', draw: (td, m) => {
        const s = m.sight, done = s?.Filling && s.Total ? 1 - s.Left / s.Total : 1;
        meterCell(td, done, s?.Filling ? `${count(s.Left)} extents left` : m.inSync ? 'all' : 'unknown');
      }},
    ]);
  },

  update(s) {
    const inSync = (s.Roster.InSync ?? []).length, all = (s.Roster.Members ?? []).length;
    say(parts.heading, `Volume ${s.Volume}`);
    say(parts.facts, `${bytes(s.Size)}, level ${s.Level || 'C'}; ${inSync} of ${all} members in sync; epoch ${s.Epoch}, record ` +
      count(s.Last.Sequence) + (s.Differs ? `; ${count(s.Differs)} extents differed` : ''));
    say(parts.waiting, (s.Waiting ?? []).map(w => `Waiting: ${w.Reason}. Remedy: ${w.Remedy}.`).join(' '));
    parts.members.draw(membersOf(s), m => m.name, 'Waiting for the first Raft election.');
  },
};
