// The page's verdict on the node: the banner, the badge and the tab's title.

import {say} from '/table.js';
import {noAnswer} from '/link.js';
import {works} from '/model.js';
import {clock, moment} from '/format.js';

const $ = id => document.getElementById(id);

// sections has the heading that explains each kind of problem.
const sections = {backlog: 'h-actors', loss: 'h-actors', restart: 'h-actors', memory: 'h-actors', call: 'h-calls', unanswered: 'h-calls',
  peer: 'h-picture', rail: 'h-picture', cluster: 'h-cluster', member: 'h-cluster', shed: 'h-actors', drain: 'h-nics', store: 'h-store', failing: 'h-store'};

function whyNoData({refusal}) {
  if (document.hidden) return 'Updates pause while this tab is hidden.';
  if (refusal?.status === 401) return 'The node asks for its token.';
  return refusal ? `The answer is ${refusal.status}: ${refusal.text}` : noAnswer + ' Retrying.';
}

// verdict returns {kind, word, title, lines}. node is the last snapshot, or null.
function verdict(link, node) {
  if (link.state === 'stale') {
    const word = node ? 'No data since ' + clock(node.at) : 'No data';
    const age = node ? ` All figures are from ${moment(node.at)}.` : '';
    return {kind: 'bad', word, title: word, lines: [{text: whyNoData(link) + age}]};
  }
  if (!node) return {kind: '', word: 'Connecting', title: 'Connecting', lines: []};
  const problems = node.problems ?? [], rails = node.endpoints.flatMap(e => e.rails);
  const count = `${rails.filter(works).length}/${rails.length} rails`;
  if (!problems.length) return {kind: 'good', word: 'Healthy', title: count, lines: [{text: 'No failed rail, old backlog, lost message, or failed or slow call.'}]};
  const [kind, word] = problems[0].critical ? ['bad', 'Critical'] : ['warn', 'Warning'];
  return {kind, word, title: `${word} · ${count}`, lines: problems};
}

function drawLines(lines) {
  const list = $('problems');
  while (list.children.length > lines.length) list.lastChild.remove();
  lines.forEach((p, i) => {
    const item = list.children[i] ?? list.appendChild(document.createElement('li'));
    const anchor = item.firstChild ?? item.appendChild(document.createElement('a'));
    say(anchor, p.text);
    if (sections[p.kind]) anchor.href = '#' + sections[p.kind];
    else anchor.removeAttribute('href');
  });
}

export function drawBanner(link, node) {
  const {kind, word, title, lines} = verdict(link, node);
  document.title = [title, node?.name, 'Railyard'].filter(Boolean).join(' · ');
  document.body.classList.toggle('stale', link.state === 'stale');
  document.body.classList.toggle('locked', !node && link.refusal?.status === 401);
  $('state').className = 'card ' + kind;
  say($('verdict'), word);
  drawLines(lines);
  const [color, text] = {connecting: ['', 'connecting'], live: ['good', 'live'], stale: ['bad', 'no data']}[link.state];
  $('link').className = 'badge ' + color;
  say($('link'), text);
  const form = $('sign-in'), wasHidden = form.hidden;
  form.hidden = link.refusal?.status !== 401;
  if (form.hidden) say($('sign-in-error'), '');
  if (wasHidden && !form.hidden) form.token.focus({preventScroll: true});
}
