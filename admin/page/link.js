// The connection to the node. It decides whether what the page shows is current, and reconnects until it is.

const usualInterval = 500; // between two snapshots, in milliseconds; a busy node announces a longer one
const patience = 3000; // beyond the interval, which is at most 5 s
const retryAfter = 1000;

// The pass stays in this tab's storage, which belongs to this host and port. A cookie would go to the host's other ports too.
const headers = () => sessionStorage.pass ? {'Railyard-Pass': sessionStorage.pass} : {};

export const noAnswer = 'The node has ended, is frozen, or cannot be reached.';

// send posts a request, and returns the answer and its text. The error of a refusal has the node's words and the status.
async function send(path, body) {
  let answer, text;
  try {
    answer = await fetch(path, {method: 'POST', body, headers: headers(), signal: AbortSignal.timeout(30000)});
    text = (await answer.text()).trim();
  } catch (cause) {
    throw new Error(noAnswer, {cause});
  }
  if (!answer.ok) throw Object.assign(new Error(text), {status: answer.status});
  return {answer, text};
}

export class Link {
  // state is 'connecting' until the first snapshot is there, and then 'live'. It is 'stale' from when a snapshot is overdue, or an attempt to
  // connect has brought none.
  state = 'connecting';
  // refusal is the node's answer to the last attempt if that was no stream: {status, text}.
  refusal = null;

  #onSnapshot;
  #onChange;
  #interval = usualInterval;
  #received = 0; // snapshots
  #attempt = null; // an AbortController
  #staleTimer = 0;
  #retryTimer = 0;

  // onSnapshot takes the JSON of each snapshot. onChange follows each change of state or refusal.
  constructor(onSnapshot, onChange) {
    this.#onSnapshot = onSnapshot;
    this.#onChange = onChange;
  }

  start() {
    document.addEventListener('visibilitychange', () => {
      if (document.hidden) this.#attempt?.abort();
      else this.#connect();
      this.#onChange();
    });
    this.#expectSnapshot();
    this.#connect();
  }

  // post sends a request. If it fails, the error has the node's words, and its status if it has answered.
  async post(path, body) {
    try {
      await send(path, body);
    } catch (error) {
      if (error.status === 401) this.#attempt?.abort(); // the next attempt asks for the token
      throw error;
    }
  }

  // signIn exchanges the token for a pass. If that fails, the error says why.
  async signIn(token) {
    const {answer, text} = await send('/login', new URLSearchParams({token}));
    if (!answer.redirected) sessionStorage.pass = text; // a node without a token redirects
    this.#connect();
  }

  #set(state, refusal) {
    if (state === this.state && refusal === this.refusal) return;
    this.state = state;
    this.refusal = refusal;
    this.#onChange();
  }

  #expectSnapshot() {
    clearTimeout(this.#staleTimer);
    this.#staleTimer = setTimeout(() => this.#set('stale', this.refusal), this.#interval + patience);
  }

  // A frozen node, or a firewall that drops packets, ends no connection. So an attempt also ends when nothing arrives.
  async #connect() {
    clearTimeout(this.#retryTimer);
    if (this.#attempt || document.hidden) return;
    const attempt = this.#attempt = new AbortController();
    const received = this.#received;
    let silence, refusal = null;
    const expectBytes = () => {
      clearTimeout(silence);
      silence = setTimeout(() => attempt.abort(), this.#interval + patience);
    };
    try {
      expectBytes();
      const answer = await fetch('/api/stream', {cache: 'no-store', headers: headers(), signal: attempt.signal});
      if (answer.ok) await this.#read(answer.body, expectBytes);
      else refusal = {status: answer.status, text: (await answer.text()).trim().slice(0, 200)};
    } catch (error) {
      if (!['AbortError', 'TypeError'].includes(error.name)) console.error(error); // those two are the network's
    }
    clearTimeout(silence);
    attempt.abort();
    this.#attempt = null;
    this.#set(this.#received === received ? 'stale' : this.state, refusal);
    this.#retryTimer = setTimeout(() => this.#connect(), retryAfter);
  }

  // #read takes server-sent events. An EventSource would hide the status of a refusal, and the comment that announces the next one.
  async #read(body, onBytes) {
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = '', chunk; !(chunk = await reader.read()).done;) {
      const lines = chunk.value.split('\n');
      lines[0] = rest + lines[0];
      rest = lines.pop();
      for (const line of lines) {
        if (line.startsWith(': next ')) this.#interval = Math.max(usualInterval, parseInt(line.slice(': next '.length)));
        if (!line.startsWith('data: ')) continue;
        this.#onSnapshot(line.slice('data: '.length));
        this.#received++;
        this.#expectSnapshot();
        this.#set('live', null);
      }
      onBytes();
    }
  }
}
