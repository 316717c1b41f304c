// Keyboard. The sheet that lists these is `src/view/help.rs`. Ctrl+N and Ctrl+Shift+T never
// reach a page, and Alt with a letter types characters on a Mac.

import { perform } from './actions.js';
import { markTabStop } from './display.js';
import { $, $$, isTouched } from './session.js';

const IS_MAC = navigator.platform.startsWith('Mac');

const SHORTCUTS = {
  'ctrl+k': 'begin',
  'ctrl+f': 'search',
  'ctrl+shift+f': 'searchHere',
  'ctrl+j': 'end',
  'ctrl+d': 'message',
  'ctrl+e': 'emoji',
  'ctrl+shift+r': 'reply',
  'ctrl+u': 'attach',
  'ctrl+,': 'settings',
  'ctrl+shift+l': 'lock',
  'ctrl+/': 'help',
  'ctrl+shift+/': 'help',
  f1: 'help',
};

function nameOf({ ctrlKey, metaKey, altKey, shiftKey, key }) {
  const modifiers = [(IS_MAC ? metaKey : ctrlKey) && 'ctrl', altKey && 'alt', shiftKey && 'shift'];
  return [...modifiers, key?.toLowerCase()].filter(Boolean).join('+');
}

function stepConversation(name) {
  const all = $$('#list [data-whom]');
  if (name.endsWith('up')) all.reverse();
  const next = all.findIndex((it) => it.ariaCurrent) + 1;
  const isWanted = (it) => !name.includes('shift') || it.dataset.unread;
  const entry = [...all.slice(next), ...all.slice(0, next)].find(isWanted);
  entry?.scrollIntoView({ block: 'nearest' });
  entry?.click();
}

function itemsAround(element) {
  const list = element.closest?.('[data-roving]');
  const items = list ? $$(list.dataset.roving, list) : [];
  return [items, items.findIndex((it) => it.contains(element))];
}

/** Returns the control of a popup to which an arrow leads. Emoji stand in rows. */
function neighbour(name, target) {
  if (target.id === 'emoji-query') return name === 'arrowdown' && $('#emoji-grid button');
  const list = target.closest('#menu, #groups, #emoji-grid');
  const step = { arrowleft: -1, arrowup: -1, arrowright: 1, arrowdown: 1 }[name];
  if (!list || !step) return null;
  const all = step > 0 ? $$('button', list) : $$('button', list).reverse();
  const further = all.slice(all.indexOf(target) + 1);
  if (/left|right/.test(name)) return further[0];
  const otherRows = further.filter((it) => it.offsetTop !== target.offsetTop);
  const wrapped = list.id === 'menu' ? all[0] : $(step < 0 ? '#emoji-query' : ':focus');
  return otherRows.find((it) => it.offsetLeft === target.offsetLeft) ?? otherRows[0] ?? wrapped;
}

/** Returns the effect of a key, if it has one here. */
function effectOf(name, target) {
  const inPopup = neighbour(name, target);
  if (inPopup) return () => inPopup.focus();
  const [items, at] = itemsAround(target);
  const next = { arrowup: at - 1, arrowdown: at + 1, home: 0, end: items.length - 1 }[name];
  if (at >= 0 && next === items.length && target.closest('.message')) return () => $('#text').focus();
  if (at >= 0 && next !== undefined) return () => items[next]?.focus();
  if (target.id === 'query' && name === 'arrowdown') return () => $('#hits .entry')?.focus();
  if ($('dialog').open && SHORTCUTS[name] !== 'lock') return;
  if (name in SHORTCUTS) return () => perform(SHORTCUTS[name], target);
  if (/^alt\+(shift\+)?arrow(up|down)$/.test(name)) return () => stepConversation(name);
  if (/^ctrl\+[1-9]$/.test(name)) return () => $$('#list [data-whom]')[name.at(-1) - 1]?.click();
  if (name === 'enter' && target.matches('.message')) return () => perform('message', target);
  if (name === 'delete' && target.matches('.message')) return () => perform('delete', target);
  if (target.id !== 'text') return name === 'escape' && (() => $('#text').focus());
  if (name === 'escape') return () => perform('forget');
  // A phone's keyboard has no Shift+Enter, so its Enter begins a line.
  const sends = name === 'ctrl+enter' || (name === 'enter' && !isTouched());
  if (sends) return () => $('#composer').requestSubmit();
  if (name === 'arrowup' && !target.value) return () => $$('#messages > .message').at(-1)?.focus();
}

export function installKeys() {
  addEventListener('keydown', (event) => {
    const effect = !event.isComposing && $('#app') && effectOf(nameOf(event), event.target);
    const isLetter = /^(shift\+)?\S$/u.test(nameOf(event));
    if (isLetter && event.target.matches('.message')) $('#text').focus();
    if (!effect) return;
    event.preventDefault();
    if (!event.repeat || event.key !== 'Enter') effect();
  });
  addEventListener('focusin', ({ target }) => {
    const [items, at] = itemsAround(target);
    if (at >= 0) markTabStop(items, items[at]);
  });
}
