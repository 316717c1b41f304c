// Audio and video in the history. No decoder sees a file before the user asks to play it.

import { signal } from './display.js';
import { call } from './session.js';

const players = new Set();

export async function play(button) {
  const [place, { type, name, unplayable }] = [button.parentElement, button.dataset];
  const file = await (await call(`file/${place.closest('[data-at]').dataset.at}`)).blob();
  if (!place.isConnected) return;
  const player = Object.assign(document.createElement(type.split('/')[0]), {
    controls: true,
    playsInline: true,
    ariaLabel: name,
    src: URL.createObjectURL(file.slice(0, file.size, type)),
    onloadedmetadata: () => signal('changed'),
    onplay: () => players.forEach((other) => other !== player && other.pause()),
    onerror() {
      const note = { role: 'alert', textContent: unplayable };
      place.replaceChildren(Object.assign(document.createElement('small'), note));
      signal('changed');
    },
  });
  players.add(player);
  place.dataset.kept = true;
  place.replaceChildren(player);
  player.focus({ preventScroll: true });
  // A browser that wants another tap for this shows its own button.
  player.play().catch(() => {});
}

addEventListener('rendered', () => {
  for (const it of players) if (!it.isConnected && players.delete(it)) URL.revokeObjectURL(it.src);
});
