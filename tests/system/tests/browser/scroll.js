// Scrolls to the first message and back. Returns how many messages were seen, the most that the
// page held, and the most pixels by which one moved while others were loaded. The places of
// the view's upper edge show whether a banner was involved.
{
  const history = await import('/history.js');
  const [scroller, seen, last] = [$('#scroller'), new Set(), $$('.message').at(-1).id];
  const top = (it) => it.getBoundingClientRect().top;
  const edges = new Set([top(scroller)]);
  let [held, shift] = [0, 0];
  await history.refresh();
  for (const [step, goal] of [[-1500, '#beginning'], [1500, `#${last}`]]) {
    for (let steps = 0; !$(goal); steps++) {
      if (steps > 5000) throw new Error(`${goal} is never loaded`);
      scroller.scrollTop += step;
      const watched = $$('.bubble').find((it) => top(it) > 200);
      const before = top(watched);
      await frame();
      await history.refresh();
      shift = Math.max(shift, Math.abs(top(watched) - before));
      edges.add(top(scroller));
      held = Math.max(held, $$('.message').length);
      for (const row of $$('.message')) seen.add(row.id);
    }
  }
  return { seen: seen.size, held, shift, edges: [...edges] };
}
