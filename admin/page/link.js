// The connection to the node. It decides whether what the page shows is current, and reconnects until it is.

const usualInterval = 500; // between two snapshots, in milliseconds; a busy node announces a longer one
const missable = 3; // snapshots
const patience = 3000; // for a connection that has gone silent, beyond the interval
const retryAfter = 1000;

export class Link {
  // state is 'connecting' until the first snapshot is there or overdue, and then 'live' or 'stale'.
  state = 'connecting';
  // refusal is the node's answer to the last attempt if that was no stream: {status, text}.
  refusal = null;

  #onSnapshot;
  #onChange;
  #interval = usualInterval;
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
    const answer = await fetch(path, {method: 'POST', body, signal: AbortSignal.timeout(30000)});
    if (answer.ok) return;
    if (answer.status === 401) this.#attempt?.abort(); // the next attempt asks for the token
    throw Object.assign(new Error((await answer.text()).trim()), {status: answer.status});
  }

  #set(state, refusal) {
    if (state === this.state && refusal === this.refusal) return;
    this.state = state;
    this.refusal = refusal;
    this.#onChange();
  }

  #expectSnapshot() {
    clearTimeout(this.#staleTimer);
    this.#staleTimer = setTimeout(() => this.#set('stale', this.refusal), missable * this.#interval + usualInterval);
  }

  // A frozen node, or a firewall that drops packets, ends no connection. So an attempt also ends when nothing arrives.
  async #connect() {
    clearTimeout(this.#retryTimer);
    if (this.#attempt || document.hidden) return;
    const attempt = this.#attempt = new AbortController();
    let silence, refusal = null;
    const expectBytes = () => {
      clearTimeout(silence);
      silence = setTimeout(() => attempt.abort(), this.#interval + patience);
    };
    try {
      expectBytes();
      const answer = await fetch('/api/stream', {cache: 'no-store', signal: attempt.signal});
      if (answer.ok) await this.#read(answer.body, expectBytes);
      else refusal = {status: answer.status, text: (await answer.text()).trim().slice(0, 200)};
    } catch (error) {
      if (!['AbortError', 'TypeError'].includes(error.name)) console.error(error); // those two are the network's
    }
    clearTimeout(silence);
    attempt.abort();
    this.#attempt = null;
    this.#set(refusal ? 'stale' : this.state, refusal);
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
        this.#expectSnapshot();
        this.#set('live', null);
      }
      onBytes();
    }
  }
}
