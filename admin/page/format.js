// Figures as people read them. Sizes are binary, as in the settings, and rates are decimal, as those of NICs are.

const decimal = [[1e9, 'G'], [1e6, 'M'], [1e3, 'k']];
const binary = [[2 ** 30, 'Gi'], [2 ** 20, 'Mi'], [2 ** 10, 'Ki']];

// Making a formatter costs far more than using it.
const numbers = new Intl.NumberFormat('en'), times = new Intl.DateTimeFormat('en-GB', {timeStyle: 'medium'});
const dates = new Intl.DateTimeFormat('en-GB', {dateStyle: 'medium', timeStyle: 'medium'});

function scaled(n, unit, steps) {
  for (const [size, prefix] of steps) {
    if (n >= size) {
      const v = n / size;
      return (v >= 100 ? v.toFixed(0) : v.toFixed(1)) + ' ' + prefix + unit;
    }
  }
  return Math.round(n) + (unit ? ' ' + unit : '');
}

export const bytes = n => scaled(n, 'B', binary);
export const rate = n => scaled(n, 'B/s', decimal);
export const count = n => numbers.format(Number(n));
export const perSecond = n => (n > 0 && n < 9.95 ? n.toFixed(1) : count(Math.round(n))) + ' /s';
export const nanos = ns => micros(ns / 1000);

// micros writes a time that is given in microseconds.
export function micros(us) {
  if (us < 1000) return Math.round(us) + ' µs';
  return millis(us / 1000);
}

export function millis(ms) {
  if (ms < 10) return ms.toFixed(1) + ' ms';
  if (ms < 1000) return Math.round(ms) + ' ms';
  return span(ms);
}

// span writes a longer time, given in milliseconds.
export function span(ms) {
  const s = ms / 1000;
  if (s < 10) return s.toFixed(1) + ' s';
  if (s < 120) return Math.round(s) + ' s';
  if (s < 7200) return Math.round(s / 60) + ' min';
  if (s < 48 * 3600) return Math.round(s / 3600) + ' h';
  return Math.round(s / 86400) + ' days';
}

// why is the cause of a failure without what columns say beside it: which rail and generation it was.
export const why = cause => cause.replace(/^rail \d+ \([^)]*\) (lost generation \d+, )?/, '');

// whyDown is why for a rail that is not up. If it has worked before, its latest failure is only that of an attempt to reconnect.
export function whyDown(rail) {
  const text = why(rail.reason);
  if (!(rail.generation > 0 && text.startsWith('did not come up, '))) return text;
  if (/deadline exceeded|i\/o timeout|no response/.test(text)) return 'cannot reconnect yet: no answer';
  return text.replace(/^did not come up, .*: /, 'cannot reconnect yet: ');
}

export const clock = at => times.format(new Date(at));
export const moment = at => dates.format(new Date(at));

// visible rewrites JSON so that its strings spell out control and bidirectional formatting characters, which would otherwise hide or
// reorder the text around a peer's name. A reviver would be called for each value of a large snapshot.
export const visible = json => json.replace(/\\u[\dA-Fa-f]{4}|\\.|[\x7f-\x9f\p{Bidi_Control}]/gu, found => {
  const c = JSON.parse(`"${found}"`);
  return /(?![\n\t])[\p{Cc}\p{Bidi_Control}]/u.test(c) ? '\\\\u' + c.charCodeAt(0).toString(16).padStart(4, '0') : found;
});
