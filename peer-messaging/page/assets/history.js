// Messages of the open conversation. The page holds at most a hundred, around the one in the
// middle of the view. Scrolling, new messages and changes are all the same: fetch those again, and
// keep that one where it is.

import {
  coalesce, fetchPart, formats, markTabStop, report, signal, template, timeOf, toPart,
} from './display.js';
import { patchById } from './patch.js';
import * as pieces from './pieces.js';
import { $, $$, call, isRemote, isTouched } from './session.js';

/** Number of messages from an end of those held at which more are fetched. */
const MARGIN = 25;
const GROUP_MS = 60000;
/** Time without a sign of the user after which nothing counts as seen. The TUI has the same. */
const ATTENTION_MS = 120000;
const SIGNS = ['keydown', 'keyup', 'input', 'click', 'pointerdown', 'pointermove', 'wheel'];

/** State of the conversation as the program reports it, with `query`, `reveal` and `divider`. */
export let open = {};
/** Number that outdates the answers under way whenever the user goes elsewhere. */
let turn = 0;
let showing;
let isAtEnd = true;
let lastSign = Number(sessionStorage.lastSign ?? Date.now());
delete sessionStorage.lastSign;
/** Scroll position that is accounted for. Any other is the work of the user. */
let knownTop = 0;
/** Place of the view's upper edge in the window that is accounted for. */
let knownEdge = 0;
/** Number of conversations that are being fetched in place of this one. */
export let arriving = 0;
/** Pictures in memory by the numbers of their messages: `{loading, url, isRefused}`. */
const pictures = new Map();

const rows = (root = document) => $$('#messages > .message', root);
const box = (element) => element.getBoundingClientRect();

function visibleRows() {
  const { top, bottom } = box($('#scroller'));
  return rows().filter((row) => box(row).bottom > top + 16 && box(row).top < bottom - 16);
}

function middleRow() {
  const visible = visibleRows();
  return visible[visible.length >> 1];
}

const isUserNear = () => Date.now() - lastSign < ATTENTION_MS;

export const isAttended = () => !arriving && !document.hidden && document.hasFocus()
  && isUserNear() && !$('dialog').open && $('#scroller').checkVisibility();

/** Adds what depends on the time zone or on this page: dividers, groups, the tab stop. */
function decorate(parts) {
  const all = rows(parts);
  let last = {};
  for (const row of all) {
    const at = timeOf($('time', row));
    const now = { at, day: formats.day(at), isOwn: row.matches('.own') };
    if (now.day !== last.day) {
      const separator = { id: `day-${now.day}`, className: 'divider day', textContent: now.day };
      row.before(Object.assign(document.createElement('li'), separator));
    }
    if (row.id === `m${open.divider}`) row.before(template('#new'));
    row.classList.toggle('grouped', now.isOwn === last.isOwn && Math.abs(at - last.at) < GROUP_MS);
    row.classList.toggle('target', row.id === `m${open.target}`);
    last = now;
  }
  const stop = document.activeElement.closest('.message') ?? (isAtEnd ? null : middleRow());
  markTabStop(all, all.find((it) => it.id === stop?.id) ?? all.at(-1));
  showPictures(parts);
}

/** Gives the images their pictures, and frees those that have none here. */
function showPictures(root) {
  for (const [number, { loading, url, isRefused }] of pictures) {
    const image = $(`[data-picture="${number}"]`, root);
    if (url && image && image.src !== url) image.src = url;
    if (image && isRefused) image.parentElement.hidden = true;
    if (!image && pictures.delete(number)) loading.then(URL.revokeObjectURL);
  }
}

/** Returns the address of a picture. A file that only claims to be one has none. */
export function loadPicture({ dataset: { picture: number } }) {
  if (pictures.has(number)) return pictures.get(number).loading;
  const picture = {};
  pictures.set(number, picture);
  const path = `${isRemote ? 'preview' : 'picture'}/${number}`;
  return picture.loading = call(path).then((it) => it.blob()).then((blob) => {
    picture.url = URL.createObjectURL(blob);
  }, (error) => {
    if (error.code) picture.isRefused = true;
    else pictures.delete(number);
  }).then(() => {
    showPictures(document);
    return picture.url;
  });
}

export const stateOf = (parts) => JSON.parse($('#heading', parts).dataset.state);

function render(parts) {
  decorate(parts);
  patchById(parts);
  $('#composer').hidden = !open.canWrite;
  signal('rendered');
}

function scrollTo(top) {
  $('#scroller').scrollTop = top;
  knownTop = $('#scroller').scrollTop;
  knownEdge = box($('#scroller')).top;
}

/** Keeps the messages in their place when a banner above them has come or gone. */
function offsetBanners() {
  if (isAtEnd || !$('#scroller').clientHeight) return;
  const moved = box($('#scroller')).top - knownEdge;
  if (!moved) return;
  // A view that has grown may have reached the end, and then stays there.
  readPosition();
  if (!isAtEnd) scrollTo($('#scroller').scrollTop + moved);
}

function readPosition(isForced = false) {
  const { scrollTop, scrollHeight, clientHeight } = $('#scroller');
  if (!clientHeight || (scrollTop === knownTop && !isForced)) return;
  isAtEnd = !open.hasNewer && scrollHeight - scrollTop - clientHeight < 8;
  knownTop = scrollTop;
}

/** Acts on what is in view: buttons, pictures and read marks. */
function settle() {
  if (!$('#scroller')) return;
  offsetBanners();
  if (isAtEnd) scrollTo($('#scroller').scrollHeight);
  const visible = visibleRows();
  $('#jumps').classList.toggle('scrolled', !isAtEnd);
  $('#jumps').classList.toggle('passed', open.unreadPlace < Number(visible[0]?.dataset.place));
  for (const image of visible.flatMap((row) => $$('img', row))) loadPicture(image);
  markShown().catch(report);
}

/** Repeats a read mark or a picture whose request has failed. */
export function retry() {
  readPosition();
  settle();
}

const markShown = coalesce(async () => {
  const isSeen = isAttended() && !(isAtEnd && open.hasNewer);
  const unread = isSeen ? visibleRows().filter((it) => it.matches('.unread')) : [];
  if (!unread.length) return;
  await call('request', { command: 'shown', numbers: unread.map((it) => Number(it.dataset.at)) });
  for (const row of unread) row.classList.remove('unread');
  signal('changed');
});

export const refresh = coalesce(async () => {
  await showing?.catch(() => {});
  if (!open.whom) return;
  readPosition();
  const [own, { whom, query, reveal }, askedAt] = [turn, open, Date.now()];
  const at = isAtEnd ? undefined : middleRow()?.dataset.at;
  const parts = toPart(await pieces.fetchChanged('conversation', { whom, query, reveal, at }));
  if (own !== turn) return pieces.forget('conversation');
  if (stateOf(parts).isDeleted) return close();
  readPosition();
  offsetBanners();
  // The bubble stays, since the space above it depends on the message before.
  const anchors = visibleRows().map((row) => $('.bubble', row)).map((it) => [it, box(it).top]);
  const hadUnread = open.firstUnread;
  Object.assign(open, stateOf(parts), { askedAt });
  if (!hadUnread && open.firstUnread && !isAttended()) open.divider = open.firstUnread;
  if (!isAtEnd) open.divider ??= open.firstUnread;
  isAtEnd &&= !open.hasNewer;
  render(parts);
  // A stranger goes by an account id until the managers have named them.
  if (open.whom !== whom) signal('opened');
  const [anchor, top] = anchors.find(([it]) => it.isConnected) ?? [];
  if (anchor) scrollTo($('#scroller').scrollTop + box(anchor).top - top);
  settle();
});

/** Opens a conversation at its first unread message, or the message `at` in its conversation. */
export function show({ whom, at, query, reveal }) {
  const [own, askedAt] = [++turn, Date.now()];
  arriving++;
  const asked = fetchPart('conversation', { whom, at, query, reveal, unread: true });
  showing = asked.finally(() => arriving--).then((parts) => {
    if (own !== turn) return;
    const state = stateOf(parts);
    const divider = at && state.whom === open.whom ? open.divider : state.firstUnread;
    open = { ...state, query, reveal, divider, askedAt, target: at };
    turn++;
    pieces.forget('conversation');
    $('#welcome').hidden = true;
    $('#conversation').hidden = false;
    $('#app').classList.add('chatting');
    render(parts);
    signal('opened');
    const target = $(at ? `#m${at}` : '#new');
    if (target) target.scrollIntoView({ block: at ? 'center' : 'start' });
    scrollTo(target ? $('#scroller').scrollTop : $('#scroller').scrollHeight);
    readPosition(true);
    // A phone's keyboard would cover the messages.
    const start = $(open.canWrite && !isTouched() ? '#text' : '#heading h2');
    ((at && target) || start).focus({ preventScroll: true });
    settle();
    // The rest can wait until this is on the screen.
    requestAnimationFrame(() => setTimeout(() => {
      call('focus', { whom: open.whom }).catch(report);
      signal('changed');
    }));
  });
  return showing;
}

/** Leaves the conversation, and keeps nothing of it. */
export function close() {
  const { whom } = open;
  turn++;
  open = {};
  pieces.forget('conversation');
  for (const part of $$('#heading, #standing, #messages, #delay')) part.replaceChildren();
  showPictures(document);
  $('#welcome').hidden = false;
  $('#conversation').hidden = true;
  $('#app').classList.remove('chatting');
  signal('rendered');
  signal('closed', whom);
  call('focus', {}).catch(report);
}

/** Stays at the newest message from the next refresh on. */
export function followEnd() {
  if (!isAtEnd) turn++;
  isAtEnd = true;
  open.query = open.target = undefined;
  scrollTo($('#scroller').scrollHeight);
}

function onScroll() {
  readPosition();
  const [all, middle] = [rows(), middleRow()];
  const index = all.indexOf(middle);
  const isNearEdge = (open.hasOlder && index < MARGIN)
    || (open.hasNewer && index >= all.length - MARGIN);
  if (middle && isNearEdge && !isAtEnd) refresh().catch(report);
  settle();
}

function onSign() {
  const wasAway = !isUserNear();
  lastSign = Date.now();
  if (wasAway) settle();
}

for (const type of SIGNS) addEventListener(type, onSign);

/** Keeps a page that reloads by itself from passing for one that the user has just opened. */
export function keepLastSign() {
  sessionStorage.lastSign = lastSign;
}

export function install() {
  $('#scroller').addEventListener('scroll', onScroll);
  $('#scroller').addEventListener('load', settle, true);
  new ResizeObserver(settle).observe($('#scroller'));
  for (const type of ['focus', 'visibilitychange']) addEventListener(type, settle);
  $('dialog').addEventListener('close', settle);
}
