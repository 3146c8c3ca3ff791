// Image processing: a long job reports its progress and writes a log, and another part of the program follows it.
import assert from 'node:assert/strict';
import { Queue, QueueEvents, Worker } from 'bullmq';

/** Halves the width and the height of a square image of grey values. */
function halve(pixels) {
  const size = Math.sqrt(pixels.length) / 2;
  const at = (x, y) => pixels[y * 2 * size + x];
  return Uint8Array.from({ length: size * size }, (_, index) => {
    const [x, y] = [2 * (index % size), 2 * Math.floor(index / size)];
    return (at(x, y) + at(x + 1, y) + at(x, y + 1) + at(x + 1, y + 1)) / 4;
  });
}

async function makeThumbnails(job) {
  let pixels = Uint8Array.from({ length: job.data.size ** 2 }, (_, index) => index);
  for (const percent of [25, 50, 75, 100]) {
    pixels = halve(pixels);
    await job.log(`made a thumbnail of ${Math.sqrt(pixels.length)} pixels`);
    await job.updateProgress(percent);
  }
  return Math.sqrt(pixels.length);
}

export async function images(say) {
  const [queue, events] = [new Queue('images'), new QueueEvents('images')];
  const worker = new Worker('images', makeThumbnails, { connection: {} });
  events.on('progress', ({ jobId, data }) => say(`image ${jobId}: ${data} %`));
  await events.waitUntilReady();
  const job = await queue.add('thumbnails', { size: 512 }, { removeOnComplete: 100 });
  assert.equal(await job.waitUntilFinished(events), 32);
  say(`the end of its log: ${(await queue.getJobLogs(job.id)).logs.at(-1)}`);
  await Promise.all([worker.close(), events.close(), queue.close()]);
}
