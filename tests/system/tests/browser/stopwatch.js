// Records the milliseconds from each input until after the frame that shows its effect.
{
  window.times = { open: [], key: [], send: [] };
  const record = (name, since) => frame().then(() => times[name].push(performance.now() - since));
  let clicked;
  addEventListener('click', (it) => clicked = it.timeStamp, true);
  addEventListener('opened', () => record('open', clicked), true);
  addEventListener('input', () => record('key', clicked));
  addEventListener('submit', () => record('send', clicked));
  addEventListener('keydown', (it) => clicked = it.timeStamp, true);
}
