// Connection of a page to its program: the credential, requests, and the stream of events.

const SILENCE_MS = 20000;
const RETRY_MS = 1000;

/** Error of a request that the program may not have received. */
export class Disconnected extends Error {}

let isConnected = false;
let secrets;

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
    throw new Disconnected();
  }
  return response;
}

export async function check(response) {
  if (response.ok) return response;
  // The page is about to be locked. The request can be repeated after that.
  if (response.status === 423) throw new Disconnected();
  throw Object.assign(new Error(response.statusText), await response.json().catch(() => ({})));
}

/** Gets `path`, or posts `body` to it. Throws an error with the program's `message` and `code`. */
export async function call(path, body) {
  if (!isConnected) throw new Disconnected();
  return check(await exchange(path, body && { method: 'POST', body: JSON.stringify(body) }));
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
  if (request.getResponseHeader('telegraph-proof') !== secrets.proof) throw new Disconnected();
  return check(new Response(request.responseText, { status: request.status }));
}

async function redeemToken() {
  const headers = bearer(token());
  history.replaceState(null, '', '/');
  const response = await fetch('/credential', { method: 'POST', headers });
  if (response.ok) localStorage.secrets = await response.text();
  return response.ok;
}

function setConnected(now) {
  isConnected = now;
  $('#disconnected').hidden = isConnected;
  document.body.classList.toggle('stale', !isConnected);
}

/** Reads server-sent events until they end. `EventSource` could not send the credential. */
async function listen(onEvent) {
  const abort = new AbortController();
  const response = await exchange('events', { signal: abort.signal });
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  setConnected(true);
  for (let rest = ''; ;) {
    const watchdog = setTimeout(() => abort.abort(), SILENCE_MS);
    const { done, value } = await reader.read().finally(() => clearTimeout(watchdog));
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
  const isWanted = (token() && await redeemToken()) || (isByUser && !isReplaced);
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
  for (let wasConnected = false; ; await pause(RETRY_MS)) {
    await listen((event) => {
      if (!wasConnected) tabs.postMessage('opened');
      wasConnected = true;
      onEvent(event);
    }).catch(() => {});
    if (!wasConnected) break;
    setConnected(false);
  }
  $('#needs-link').hidden = false;
}
