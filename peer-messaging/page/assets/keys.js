// Keyboard. The sheet that lists these is `src/view/help.rs`. Ctrl+N and Ctrl+Shift+T never
// reach a page, and Alt with a letter types characters on a Mac.

import { perform } from './actions.js';
import { markTabStop } from './display.js';
import { $, $$ } from './session.js';

const IS_MAC = navigator.platform.startsWith('Mac');

const SHORTCUTS = {
  'ctrl+k': 'begin',
  'ctrl+f': 'search',
  'ctrl+shift+f': 'searchHere',
  'ctrl+j': 'end',
  'ctrl+d': 'message',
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

/** Returns the effect of a key, if it has one here. */
function effectOf(name, target) {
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
  if (target.id !== 'text') return name === 'escape' && (() => $('#text').focus());
  if (name === 'escape') return () => perform('forget');
  if (name === 'enter') return () => $('#composer').requestSubmit();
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
