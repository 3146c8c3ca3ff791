'use strict';
// A shop whose event bus and workflow engine use Redis.
const { defineConfig } = require('@medusajs/framework/utils');

const { DATABASE_URL, REDIS_URL: redisUrl, WORKER_MODE, WORKER_OPTIONS } = process.env;
const workerOptions = JSON.parse(WORKER_OPTIONS);

module.exports = defineConfig({
  admin: { disable: true },
  projectConfig: {
    databaseUrl: DATABASE_URL,
    http: { cookieSecret: 'only-for-this-test', jwtSecret: 'only-for-this-test' },
    redisUrl,
    workerMode: WORKER_MODE,
  },
  modules: [
    { resolve: '@medusajs/medusa/event-bus-redis', options: { redisUrl, workerOptions } },
    { resolve: '@medusajs/medusa/workflow-engine-redis', options: { redis: { redisUrl, workerOptions } } },
  ],
});
