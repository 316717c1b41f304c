// Returns the bytes of a JPEG of 1600 by 1000 pixels.
{
  const canvas = new OffscreenCanvas(1600, 1000);
  const pen = canvas.getContext('2d');
  for (const [colour, outline] of [
    ['#9cd0f5', 'M0 0H1600V1000H0'],
    ['#ffd75e', 'M1250 120a120 120 0 1 0 1 0'],
    ['#5b7396', 'M0 800L450 250L800 650L1050 450L1600 850V1000H0'],
    ['#4d8a4a', 'M0 850Q700 650 1600 900V1000H0'],
  ]) {
    pen.fillStyle = colour;
    pen.fill(new Path2D(outline));
  }
  const file = await canvas.convertToBlob({ type: 'image/jpeg' });
  return [...new Uint8Array(await file.arrayBuffer())];
}
