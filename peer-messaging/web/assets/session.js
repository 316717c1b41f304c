// Connection of a page to its program: the credential, requests, and the stream of events.

const SILENCE_MS = 20000;
const RETRY_MS = 1000;
/** Silence that shows a waking page that it has missed one of the program's signs of life. */
const MISSED_MS = 7000;

export const isRemote = 'remote' in document.body.dataset;
export const isTouched = () => matchMedia('(pointer: coarse)').matches;

/** Error of a request that the program may not have received. */
export class Disconnected extends Error {}

/** Error of a remote browser that is not paired. */
class Unpaired extends Disconnected {}

/** Sentences for the answers of a proxy, which a remote page replaces in its language. */
export const proxyTexts = { large: 'HTTP #', away: 'HTTP #', other: 'HTTP #' };
const disconnectedText = document.getElementById('disconnected').textContent;

/** Returns the error for an answer that is not the program's. Without a status, none has come. */
export function foreignAnswer(status) {
  if (!isRemote || !status) return new Disconnected();
  const kind = status === 413 ? 'large' : status >= 500 ? 'away' : 'other';
  const text = proxyTexts[kind].replace('#', status);
  // Only a request that is too large would be refused every time.
  return kind === 'large' ? new Error(text) : new Disconnected(text);
}

let isConnected = false;
let secrets;
/** Aborts the stream and the requests of a connection that is given up. */
let connection = new AbortController();
let lastHeard = 0;
let retryNow;

export const $ = (selector, root = document) => root.querySelector(selector);
export const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const bearer = (secret) => ({ authorization: `Bearer ${secret}` });
const token = () => new URLSearchParams(location.hash.slice(1)).get('token');

/** Returns the response of the program, and never that of another on its port. */
async function exchange(path, options) {
  const headers = { ...bearer(secrets?.credential), 'content-type': 'application/json' };
  const response = await fetch(`/api/${path}`, { ...options, headers }).catch(() => null);
  if (!secrets || response?.headers.get('telegraph-proof') !== secrets.proof) {
    throw foreignAnswer(response?.status);
  }
  if (response.status === 401) throw new Unpaired();
  return response;
}

export async function check(response) {
  if (response.ok) return response;
  // The page is about to be locked, or the program cannot answer now. Either passes.
  if (response.status === 423 || response.status === 503) throw new Disconnected();
  const text = await response.text().catch(() => '');
  const error = new Error(text.trim() || `HTTP ${response.status}`);
  throw Object.assign(error, text.startsWith('{') && JSON.parse(text));
}

/** Gets `path`, or posts `body` to it. Throws an error with the program's `message` and `code`. */
export async function call(path, body) {
  if (!isConnected) throw new Disconnected();
  // A request on a dead connection would hold up later ones. A download holds up nothing.
  const signal = isRemote && !path.startsWith('file/') ? connection.signal : undefined;
  const post = body && { method: 'POST', body: JSON.stringify(body) };
  return check(await exchange(path, { ...post, signal }));
}

/** Posts a line of JSON followed by a file. Unlike `fetch`, this can report its progress. */
export async function upload(path, details, file, onProgress, signal) {
  if (!isConnected) throw new Disconnected();
  const request = new XMLHttpRequest();
  request.open('POST', `/api/${path}`);
  request.setRequestHeader('authorization', bearer(secrets.credential).authorization);
  request.upload.onprogress = (event) => onProgress(event.loaded / event.total);
  signal.onabort = () => request.abort();
  request.send(new Blob([JSON.stringify(details), '\n', file]));
  await new Promise((resolve) => { request.onloadend = resolve; });
  if (request.getResponseHeader('telegraph-proof') !== secrets.proof) {
    throw foreignAnswer(request.status);
  }
  return check(new Response(request.responseText, { status: request.status }));
}

async function redeemToken() {
  const headers = bearer(token());
  history.replaceState(null, '', '/');
  const response = await fetch('/credential', { method: 'POST', headers });
  if (response.ok) localStorage.secrets = await response.text();
  return response.ok;
}

function setConnected(now, cause = '') {
  const text = `${disconnectedText} ${cause}`.trim();
  // A screen reader announces each change.
  if ($('#disconnected').textContent !== text) $('#disconnected').textContent = text;
  isConnected = now;
  $('#disconnected').hidden = isConnected;
  document.body.classList.toggle('stale', !isConnected);
}

function reconnect() {
  connection.abort(new Disconnected());
  connection = new AbortController();
  retryNow?.();
}

/** Replaces the connection after a sleep or a change of network, which may have ended it silently. */
function reconnectOnWaking() {
  addEventListener('online', reconnect);
  document.addEventListener('resume', reconnect);
  document.addEventListener('visibilitychange', () => {
    if (!document.hidden && (isTouched() || Date.now() - lastHeard > MISSED_MS)) reconnect();
  });
}

function unlessSilent(answer) {
  const watchdog = setTimeout(() => {
    setConnected(false);
    reconnect();
  }, SILENCE_MS);
  return answer.finally(() => clearTimeout(watchdog));
}

/** Reads server-sent events until they end. `EventSource` could not send the credential. */
async function listen(signal, onEvent) {
  const response = await check(await unlessSilent(exchange('events', { signal })));
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  setConnected(true);
  for (let rest = ''; ;) {
    const { done, value } = await unlessSilent(reader.read());
    lastHeard = Date.now();
    if (done) return;
    const lines = (rest + value).split('\n');
    rest = lines.pop();
    for (const line of lines) if (line.startsWith('data:')) onEvent(JSON.parse(line.slice(5)));
  }
}

/**
 * Passes each event on, for ever. Only the newest tab does so: a browser allows all of them
 * together six connections, and two would notify twice and overwrite each other's drafts.
 */
export async function connect(onEvent, reload = () => location.reload()) {
  addEventListener('hashchange', () => token() && reload());
  const stepAside = () => {
    sessionStorage.replaced = true;
    reload();
  };
  // A page from the browser's cache would show what may be locked by now.
  addEventListener('pageshow', (event) => event.persisted && stepAside());
  // Any site can open this address in a window, which must then do nothing without a click.
  const way = performance.getEntriesByType('navigation')[0]?.type;
  const isReplaced = Boolean(sessionStorage.replaced);
  const isByUser = way === 'reload' || (way === 'navigate' && 'byUser' in document.body.dataset);
  const isWanted = (!isRemote && token() && await redeemToken()) || (isByUser && !isReplaced);
  delete sessionStorage.replaced;
  if (!isWanted && localStorage.secrets) {
    $('#elsewhere p').hidden = !isReplaced;
    $('#elsewhere').hidden = false;
    $('#elsewhere button').onclick = reload;
    return;
  }
  secrets = JSON.parse(localStorage.secrets ?? 'null');
  const tabs = new BroadcastChannel('tabs');
  // Only a tab that has reached the program says so: a reload does not load another's page.
  tabs.onmessage = stepAside;
  if (isRemote) reconnectOnWaking();
  for (let wasConnected = false; secrets;) {
    const { signal } = connection;
    const error = await listen(signal, (event) => {
      if (!wasConnected) tabs.postMessage('opened');
      wasConnected = true;
      onEvent(event);
    }).catch((it) => it);
    if (signal.aborted) continue;
    if (error instanceof Unpaired && wasConnected) return reload();
    if (error instanceof Unpaired || !(wasConnected || isRemote)) break;
    setConnected(false, error instanceof Disconnected ? error.message : '');
    await new Promise((resolve) => setTimeout(retryNow = resolve, RETRY_MS));
  }
  $('#disconnected').hidden = true;
  $('#needs-link').hidden = false;
}
