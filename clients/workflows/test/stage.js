// What one test has for itself: a task queue, a workflow id, workers and a client. It reads histories over HTTP, and so without the SDK.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { MissedWindow, StallMeter, until } from '../../../tests/shared/node/index.js';
import { connect, serve, workflow } from '../dist/index.js';
import { startProxy } from './server.js';

export { until };

/** A promise with a function `open` that fulfils it. */
export function gate() {
  let open;
  const promise = new Promise((resolve) => (open = resolve));
  return Object.assign(promise, { open });
}

/** The body of a step that runs until it is aborted. */
export function untilAborted({ signal }) {
  return new Promise((resolve, reject) =>
    signal.addEventListener('abort', () => reject(signal.reason)),
  );
}

export function raise(error) {
  throw error;
}

export class Stage {
  id = randomUUID();
  /** What the workers and the client have passed to `onError`. */
  errors = [];
  /** The names of the steps that `step` has begun. */
  ran = [];
  /** That of its workers. */
  edition = undefined;
  #cleanUps = [];

  /** `scale` is the factor for the test's time windows. */
  constructor(server, scale = 1) {
    this.server = server;
    this.scale = scale;
    this.options = {
      address: server.address,
      taskQueue: this.id,
      onError: (error) => this.errors.push(error),
    };
    this.client = this.connect();
  }

  connect(options) {
    const client = connect({ ...this.options, ...options });
    this.defer(() => client.close());
    return client;
  }

  /** Serves the function as the workflow "main". */
  async serve(code, options) {
    const worker = await serve({
      ...this.options,
      workflows: code ? [workflow('main', code)] : [],
      edition: this.edition,
      ...options,
    });
    this.defer(() => worker.stop({ grace: 0 }));
    return worker;
  }

  /** Serves the function, and starts its run. */
  async start(code, options, workerOptions) {
    this.worker = await this.serve(code, workerOptions);
    return this.worker.start('main', { id: this.id, ...options });
  }

  async run(code, options, workerOptions) {
    return (await this.start(code, options, workerOptions)).result();
  }

  /** Sends a signal to the run. */
  signal(...signal) {
    return this.client.handle(this.id).signal(...signal);
  }

  /** A step that notes each of its attempts. By default it returns its name. */
  step(ctx, name, body = () => name, options = undefined) {
    const noted = (info) => {
      this.ran.push(name);
      return body(info);
    };
    return ctx.step(name, noted, options);
  }

  begun(name) {
    return until(() => this.ran.includes(name));
  }

  async proxy() {
    const proxy = await startProxy(this.server.address);
    this.defer(() => proxy.stop());
    return proxy;
  }

  /** Calls the HTTP API about the run. With a body, it is a POST. */
  async http(path, body) {
    const request = body && {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    };
    const response = await fetch(
      `${this.server.url}/api/v1/namespaces/default/workflows/${this.id}${path}`,
      request,
    );
    const answer = await response.json();
    assert.ok(response.ok, JSON.stringify(answer));
    return answer;
  }

  async history() {
    const events = [];
    let token = '';
    do {
      const page = await this.http(`/history?nextPageToken=${encodeURIComponent(token)}`);
      events.push(...page.history.events);
      token = page.nextPageToken;
    } while (token);
    return events;
  }

  /** The attributes of the events of a kind, such as "timerStarted". */
  async events(kind) {
    return (await this.history()).map((event) => event[`${kind}EventAttributes`]).filter(Boolean);
  }

  /** Waits for an event of this kind, and returns the attributes of the first one. */
  event(kind) {
    return until(async () => (await this.events(kind))[0]);
  }

  async markers() {
    const events = (await this.events('markerRecorded')).filter(({ details }) => details.step);
    return events.map(({ details, failure, workflowTaskCompletedEventId }) => ({
      ...details.step[0],
      failure,
      commit: workflowTaskCompletedEventId,
    }));
  }

  /** The warnings in the history, each as "kind: message". */
  async warnings() {
    const events = await this.events('markerRecorded');
    return events
      .flatMap(({ details }) => details.warning ?? [])
      .map(({ kind, message }) => `${kind}: ${message}`);
  }

  /** The markers, each as "name attempt state". */
  async states() {
    return (await this.markers()).map(({ name, attempt, state }) => `${name} ${attempt} ${state}`);
  }

  /** The same without the markers "running", which a slow machine may add. */
  async outcomes() {
    return (await this.states()).filter((state) => !state.endsWith(' running'));
  }

  /** Returns when no worker has the run, so that it goes on with a replay. */
  idle() {
    return until(async () => !(await this.http('')).pendingWorkflowTask);
  }

  /** Runs a part of the setup that must end before a timer of this length. Otherwise the test begins again. */
  async within(ms, setUp) {
    const start = performance.now();
    await setUp();
    const elapsed = Math.ceil(performance.now() - start);
    if (elapsed >= ms) throw new MissedWindow(`its setup took ${elapsed} ms, and had ${ms} ms`);
  }

  /** Runs `work`, and returns a meter with the stalls of this process and the server meanwhile. It asks without the SDK. */
  async stallsDuring(work, server = this.server) {
    const stalls = new StallMeter(async () => (await fetch(`${server.url}/healthz`)).text());
    try {
      await work();
    } finally {
      await stalls.stop();
    }
    return stalls;
  }

  defer(cleanUp) {
    this.#cleanUps.unshift(cleanUp);
  }

  async end() {
    for (const cleanUp of this.#cleanUps) await cleanUp();
  }
}
