// Copies of the list and the conversation as they were last fetched, so that only what has changed
// is fetched again (`src/view/pieces.rs`).

import { fetchHtml } from './display.js';

/** `{digest, day, pieces}` by the path of each part. */
const copies = new Map();

/** The wording of times depends on the day. */
const today = () => new Date().toDateString();

/** Returns whether a part is as the digests of an event describe it. */
export function isCurrent(path, digests) {
  const { digest, day } = copies.get(path) ?? {};
  return day === today() && digest === digests?.[path];
}

/** Returns the whole HTML of a part. */
export async function fetchChanged(path, parameters) {
  const old = copies.get(path)?.pieces ?? new Map();
  // Until the answer has come, the part is not current, so the next event repeats a failure.
  const copy = { pieces: old };
  copies.set(path, copy);
  const answer = JSON.parse(await fetchHtml(path, { ...parameters, known: [...old.keys()] }));
  const pieces = new Map(answer.pieces.map(({ id, html }) => [id, html ?? old.get(id)]));
  Object.assign(copy, { digest: answer.digest, day: today(), pieces });
  return [...pieces.values()].join('');
}

/** Has the next event fetch a part again, even if it is unchanged. */
export const outdate = (path) => copies.set(path, { pieces: copies.get(path)?.pieces });

export const forget = (path) => copies.delete(path);
export const forgetAll = () => copies.clear();
