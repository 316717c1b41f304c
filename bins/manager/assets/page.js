// Page of `telegraph-manager status --web`. Each event is the whole page.

import { parse, patchChildren } from './patch.js';
import { $, $$, connect } from './session.js';

connect((html) => {
  const page = parse(html);
  for (const time of $$('time', page)) {
    time.textContent = new Date(Number(time.dataset.ms)).toLocaleString();
  }
  patchChildren($('#root'), page);
});
