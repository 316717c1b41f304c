// Returns the bytes of a short WebM video.
{
  const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 });
  const pen = canvas.getContext('2d');
  const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm;codecs=vp8' });
  const parts = [];
  recorder.ondataavailable = ({ data }) => data.size && parts.push(data);
  recorder.start(100);
  for (let hue = 180; parts.length < 8; await frame()) {
    pen.fillStyle = `hsl(${hue++} 60% 60%)`;
    pen.fillRect(0, 0, 320, 180);
  }
  recorder.stop();
  await new Promise((resolve) => { recorder.onstop = resolve; });
  return [...new Uint8Array(await new Blob(parts).arrayBuffer())];
}
