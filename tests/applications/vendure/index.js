'use strict';
// A shop with the plugin for BullMQ, and with a job queue of its own. The argument is `main` or `worker`.
const vendure = require('@vendure/core');
const { BullMQJobQueuePlugin } = require('@vendure/job-queue-plugin/package/bullmq');

const { LEDGER_URL, PORT, POSTGRES_PORT, REDIS_PORT, WORKER_OPTIONS } = process.env;
const isWorker = process.argv[2] === 'worker';
const address = { hostname: '127.0.0.1', port: Number(PORT) };
let queue;

function addJob(request, response, next) {
  queue.add({ path: request.path }).then((job) => response.json(job.id), next);
}

async function createQueue(app) {
  const work = async (job) => (await fetch(LEDGER_URL + job.data.path)).status;
  queue = await app.get(vendure.JobQueueService).createQueue({ name: 'work', process: work });
}

const config = {
  apiOptions: { ...address, middleware: [{ route: 'work', handler: addJob }] },
  authOptions: { tokenMethod: 'bearer', superadminCredentials: { identifier: 'admin', password: 'only-for-this-test' } },
  dbConnectionOptions: { type: 'postgres', host: '127.0.0.1', port: Number(POSTGRES_PORT), username: 'postgres', synchronize: !isWorker },
  paymentOptions: { paymentMethodHandlers: [] },
  plugins: [
    BullMQJobQueuePlugin.init({
      connection: { host: '127.0.0.1', port: Number(REDIS_PORT), maxRetriesPerRequest: null },
      workerOptions: JSON.parse(WORKER_OPTIONS),
    }),
  ],
};

async function startWorker() {
  const worker = await vendure.bootstrapWorker(config);
  await createQueue(worker.app);
  await worker.startJobQueue();
  await worker.startHealthCheckServer(address);
}

if (isWorker) startWorker();
else vendure.bootstrap(config).then(createQueue);
