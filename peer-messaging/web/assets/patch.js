// Updates from HTML that the program has rendered. Unchanged nodes stay, and with them the focus,
// a selection, and the place of a screen reader.

export function parse(html) {
  const template = document.createElement('template');
  template.innerHTML = html;
  return template.content;
}

const key = (node) => node.nodeName + (node.getAttribute?.('id') ?? '');

/** Gives `old` the children of `fresh`. They are matched by tag and id, and else by their order. */
export function patchChildren(old, fresh) {
  const candidates = Map.groupBy(old.childNodes, key);
  const wanted = [...fresh.childNodes].map((node) => {
    const match = candidates.get(key(node))?.shift();
    return match ? patch(match, node) : node;
  });
  for (const node of [...candidates.values()].flat()) node.remove();
  let next = old.firstChild;
  for (const node of wanted) {
    if (node === next) next = next.nextSibling;
    else old.insertBefore(node, next);
  }
}

function patch(old, fresh) {
  // A script has taken over the content of an element with `data-kept`.
  if (old.isEqualNode(fresh) || old.dataset?.kept) return old;
  if (!old.attributes) return Object.assign(old, { nodeValue: fresh.nodeValue });
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name) && name !== 'aria-busy') old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  patchChildren(old, fresh);
  return old;
}

/** Updates the elements that have the ids of the children of `fragment`. */
export function patchById(fragment) {
  const focused = document.activeElement;
  for (const part of [...fragment.children]) patchChildren(document.getElementById(part.id), part);
  // A node loses the focus when it is moved.
  if (focused !== document.activeElement) focused.focus({ preventScroll: true });
}
