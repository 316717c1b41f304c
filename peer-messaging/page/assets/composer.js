// Typed text on its way to the program. Drafts and messages go to the journal first, and leave it
// when the program has stored them. A message has its id from the start, so it is sent only once.

import { closeDialog, coalesce, fetchPart, report, template } from './display.js';
import * as timeline from './history.js';
import * as journal from './journal.js';
import { patchChildren } from './patch.js';
import { outdate } from './pieces.js';
import { $, Disconnected, call, isRemote, isTouched } from './session.js';

const SAVE_DELAY_MS = 250;
const RETRY_MS = 1000;
/** Age from which an unsaved draft may have been overtaken by another browser's. */
const LATE_MS = 1000;
const TYPING_INTERVAL_MS = 3000;
/** Errors after which a message is handed over again, under the same id. */
const PASSING_ERRORS = ['error-stopped', 'error-locked', 'error-maybe-sent'];

/**
 * Drafts by user: `{text, reply: {at}, edit: {at, text, original}, isUnsaved, changedAt}`, with the
 * last texts that were `saved` in the profile and `sent` from here.
 */
const drafts = new Map();
/** Messages that the program does not have, oldest first: `{id, order, to, text, reply, error}`. */
let outbox = [];
let lastTyping = 0;
let saveTimer;

const request = (command, fields) => call('request', { command, ...fields });
const draft = () => drafts.get(timeline.open.whom);
const fits = (text) => new TextEncoder().encode(text).length <= $('#text').dataset.limit;

function store(whom, fields) {
  const changed = { ...drafts.get(whom), ...fields, changedAt: Date.now() };
  drafts.set(whom, changed);
  // Only a later answer can show that the stored draft is the newer one.
  outdate('conversation');
  journal.put(`draft ${whom}`, (changed.isUnsaved || changed.reply || changed.edit) && changed);
}

function change(fields) {
  store(timeline.open.whom, 'text' in fields ? { ...fields, isUnsaved: true } : fields);
  flushIn(SAVE_DELAY_MS);
  render();
}

function flushIn(ms) {
  saveTimer ??= setTimeout(() => {
    saveTimer = undefined;
    flush();
  }, ms);
}

function render() {
  const { text, edit } = draft();
  const [field, shown] = [$('#text'), edit?.text ?? text];
  if (field.value !== shown) field.value = shown;
  if (!CSS.supports('field-sizing', 'content')) fitHeight(field);
  renderContext();
}

function fitHeight(field) {
  field.style.height = '';
  const borders = field.offsetHeight - field.clientHeight;
  if (field.scrollHeight) field.style.height = `${field.scrollHeight + borders}px`;
}

function renderContext() {
  const [{ reply, edit } = {}, context] = [draft(), $('#context')];
  const excerpt = $(`#m${(edit ?? reply)?.at}`)?.dataset.excerpt ?? '…';
  context.hidden = !edit && !reply;
  $('#context-text').textContent = context.hidden ? ''
    : `${context.dataset[edit ? 'edit' : 'reply']} · ${excerpt}`;
}

function renderOutbox() {
  const rows = new DocumentFragment();
  for (const { id, to, text, error } of outbox) {
    if (to !== timeline.open.whom || $(`#messages [data-id="${id}"]`)) continue;
    const row = rows.appendChild(Object.assign(template('.message'), { id }));
    $('.text', row).textContent = text;
    $('.bad', row).textContent = error;
    $(error ? '.meta' : '.refusal', row).remove();
  }
  patchChildren($('#outbox'), rows);
}

function onInput() {
  const [{ edit }, text] = [draft(), $('#text').value];
  change(edit ? { edit: { ...edit, text } } : { text });
  if (!text || Date.now() - lastTyping < TYPING_INTERVAL_MS) return;
  lastTyping = Date.now();
  request('typing', { to: timeline.open.whom }).catch(() => {});
}

async function handOver(message) {
  const { id, to, text, reply } = message;
  try {
    await request('send', { id, to, text, reply });
  } catch (error) {
    if (error instanceof Disconnected || PASSING_ERRORS.includes(error.code)) throw error;
    if (error.code === 'error-unknown-message' && reply) {
      return handOver(Object.assign(message, { reply: undefined }));
    }
    if (to !== timeline.open.whom && error.code !== 'error-id-taken') report(error);
    // A taken id is that of this message, which was stored earlier and has been changed since.
    if (error.code !== 'error-id-taken') return setError(id, error.message);
  }
  journal.put(`message ${id}`);
  await timeline.refresh().finally(() => discard(id));
}

/** Returns whether saving an empty draft would erase one that was written elsewhere since. */
async function isOvertaken(whom, { text, saved, sent = '', changedAt }) {
  if (text || Date.now() - changedAt < LATE_MS) return false;
  const { draft: stored } = timeline.stateOf(await fetchPart('conversation', { whom }));
  return stored && stored !== saved && !sent.startsWith(stored);
}

async function handOverAll() {
  for (let next; next = outbox.find((it) => !it.error);) await handOver(next);
  for (const [whom, own] of drafts) {
    const { text, isUnsaved } = own;
    if (!isUnsaved || !fits(text)) continue;
    if (!await isOvertaken(whom, own)) await request('conversation', { whom, draft: text });
    if (!drafts.has(whom)) continue;
    const isCurrent = drafts.get(whom).text === text;
    store(whom, { saved: text, ...isCurrent && { isUnsaved: false, sent: undefined } });
  }
}

/** Hands messages and drafts to the program, in order. Whatever remains waits for the next call. */
export const flush = coalesce(() => handOverAll().catch((error) => {
  // A proxy can fail one request while the stream of events goes on.
  if (isRemote && error instanceof Disconnected) flushIn(RETRY_MS);
  report(error);
}));

export async function send() {
  const [{ reply, edit }, to, text] = [draft(), timeline.open.whom, $('#text').value];
  $('#text').focus();
  if (!text.trim() || timeline.arriving) return;
  if (!fits(text)) throw new Error($('#text').dataset.tooLong);
  if (edit) {
    $('#text').readOnly = true;
    await request('edit', { message: edit.at, text }).finally(() => $('#text').readOnly = false);
    store(to, { edit: undefined });
    return render();
  }
  const order = (outbox.at(-1)?.order ?? 0) + 1;
  const message = { id: journal.newId(), order, to, text, reply: reply?.at };
  outbox.push(message);
  journal.put(`message ${message.id}`, message);
  change({ text: '', reply: undefined, sent: text });
  renderOutbox();
  timeline.followEnd();
  lastTyping = 0;
  flush();
}

/** Marks a message as refused or, without an error, tries it again. */
export function setError(id, error) {
  journal.put(`message ${id}`, Object.assign(outbox.find((it) => it.id === id), { error }));
  renderOutbox();
  flush();
}

export function discard(id) {
  outbox = outbox.filter((it) => it.id !== id);
  journal.put(`message ${id}`);
  renderOutbox();
}

const append = (text) => change({ text: [draft().text, text].filter(Boolean).join('\n') });

/** Gives up an edit. Text that was typed for it joins the draft. */
function endEdit() {
  const { edit } = draft();
  if (edit?.text !== edit?.original) append(edit.text);
  change({ edit: undefined });
}

export function takeBack(id) {
  endEdit();
  append(outbox.find((it) => it.id === id).text);
  discard(id);
  $('#text').focus();
}

/** Begins a `reply` to a message, or its `edit`. The draft returns after an edit. */
export function begin(kind, row) {
  const about = { at: Number(row.dataset.at) };
  endEdit();
  const text = $('.text', row).textContent;
  change({ [kind]: kind === 'edit' ? { ...about, text, original: text } : about });
  closeDialog();
  $('#text').focus();
}

/** Ends the edit, or else the reply. */
export function forget() {
  if (draft().edit) endEdit();
  else change({ reply: undefined });
  $('#text').focus();
}

export function install(records) {
  for (const [name, value] of records) {
    const [kind, whom] = name.split(' ');
    if (kind === 'draft') drafts.set(whom, value);
    if (kind === 'message') outbox.push(value);
  }
  outbox.sort((one, other) => one.order - other.order);
  if (isTouched()) $('#text').enterKeyHint = 'enter';
  $('#text').addEventListener('input', onInput);
  addEventListener('rendered', renderOutbox);
  addEventListener('rendered', renderContext);
  addEventListener('closed', ({ detail: whom }) => {
    $('#text').value = '';
    store(whom, { reply: undefined, edit: undefined });
  });
  addEventListener('opened', showStoredDraft);
  addEventListener('rendered', () => {
    const differs = draft() && draft().text?.trim() !== (timeline.open.draft ?? '').trim();
    if (differs) showStoredDraft();
  });
}

/** Takes over what the screen or another browser has made of the draft, unless this one is newer. */
function showStoredDraft() {
  const [own, { whom, draft: stored, askedAt }] = [draft(), timeline.open];
  const isNewer = own?.isUnsaved || own?.changedAt >= askedAt;
  if (!isNewer) drafts.set(whom, { ...own, text: stored ?? '', saved: stored });
  render();
}

/** Drops what was typed for a conversation that is deleted. */
export function erase(whom) {
  drafts.delete(whom);
  journal.put(`draft ${whom}`);
  for (const { id } of outbox.filter((it) => it.to === whom)) discard(id);
}

export function close() {
  drafts.clear();
  outbox = [];
}
