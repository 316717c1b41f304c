// Runs in Firefox itself. Takes the notification that is on the screen, once it has faded in.
(() => {
  const popup = Services.wm.getMostRecentWindow('alert:alert');
  const part = (id) => popup.document.getElementById(id);
  if (!popup || popup.closed || !part('alertTextLabel').textContent) return null;
  if (popup.innerWidth < 100 || popup.getComputedStyle(part('alertBox')).opacity < 1) return null;
  const canvas = document.createElementNS('http://www.w3.org/1999/xhtml', 'canvas');
  Object.assign(canvas, { width: popup.innerWidth, height: popup.innerHeight });
  canvas.getContext('2d').drawWindow(popup, 0, 0, canvas.width, canvas.height, 'white');
  const text = `${part('alertTitleLabel').value}: ${part('alertTextLabel').textContent}`;
  popup.close();
  return { text, picture: canvas.toDataURL().split(',')[1] };
})()
