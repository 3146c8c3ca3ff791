// A server for tests, with its workers and clients.

import {
  type Client,
  type ClientOptions,
  type SignalWithStartOptions,
  type Starter,
  connect,
} from '../client/client.js';
import type { StartOptions } from '../client/start.js';
import { checkName, checkOptions, toMilliseconds } from '../options.js';
import { type Worker, type WorkerOptions, serve } from '../worker/worker.js';
import type { Duration } from '../workflow.js';
import { Clock } from './clock.js';
import type { History } from './history.js';
import { type Program, startProgram } from './program.js';
import { Runs } from './runs.js';
import { TestService } from './service.js';

const SKIP_TIMEOUT = 30_000;

export interface TestServerOptions {
  /**
   * The path of the program `steadfast`. The default is STEADFAST_BINARY, the program of the npm
   * package steadfast-server, or the one on the PATH.
   */
  binary?: string | undefined;
}

export interface TestServer {
  /** The gRPC port, as HOST:PORT. */
  readonly address: string;
  /** The origin of the HTTP API. */
  readonly url: string;
  /** Like `serve`, but always on this server. */
  serve(options: WorkerOptions): Promise<Worker>;
  /** Like `connect`, but always to this server. */
  connect(options?: ClientOptions): Client;
  /**
   * Lets running work end, fires the timers of this duration in their order, and returns when all
   * runs wait again. It rejects if a run is stuck, or if work holds the clock for longer than
   * `timeout`, which is 30 seconds by default.
   */
  skip(duration: Duration, options?: { timeout?: Duration }): Promise<void>;
  /** The history of a run, by default of the latest one with this workflow id. */
  history(workflowId: string, options?: { runId?: string }): Promise<History>;
  /** Also stops its workers and closes its clients. Running steps are aborted. */
  stop(): Promise<void>;
}

/** Starts an empty server in memory, on free ports of this machine. It ends with this process. */
export async function startTestServer(options: TestServerOptions = {}): Promise<TestServer> {
  checkOptions(options, ['binary'], 'startTestServer');
  return new Server(await startProgram(options.binary));
}

class Server implements TestServer {
  readonly address: string;
  readonly url: string;
  readonly #program: Program;
  readonly #service: TestService;
  readonly #runs: Runs;
  readonly #clock: Clock;
  readonly #workers: Promise<Worker>[] = [];
  readonly #clients: Client[] = [];
  readonly #starts = new Set<Promise<unknown>>();
  #stopped?: Promise<void>;

  constructor(program: Program) {
    this.address = program.address;
    this.url = program.url;
    this.#program = program;
    this.#service = new TestService(program.address);
    this.#runs = new Runs(program.url);
    this.#clock = new Clock(this.#service, this.#runs);
  }

  async serve(options: WorkerOptions): Promise<Worker> {
    this.#checkRunning();
    const worker = serve(this.#redirect(options));
    this.#workers.push(worker);
    return this.#trackStarts(await worker);
  }

  connect(options: ClientOptions = {}): Client {
    this.#checkRunning();
    const client = connect(this.#redirect(options));
    this.#clients.push(client);
    return this.#trackStarts(client);
  }

  async skip(duration: Duration, options: { timeout?: Duration } = {}): Promise<void> {
    this.#checkRunning();
    checkOptions(options, ['timeout'], 'skip');
    const milliseconds = toMilliseconds(duration, 'the time to skip');
    if (Number(duration) < 0) throw new TypeError(`the time to skip is negative: ${duration}`);
    const timeout = toMilliseconds(options.timeout ?? SKIP_TIMEOUT, 'timeout');
    await Promise.allSettled(this.#starts);
    await this.#clock.skip(milliseconds, timeout);
  }

  async history(workflowId: string, options: { runId?: string } = {}): Promise<History> {
    this.#checkRunning();
    checkName(workflowId, 'the workflow id');
    checkOptions(options, ['runId'], 'history');
    return this.#runs.history(workflowId, options.runId);
  }

  /** It is bound, so that a test runner's hook can take it as it is. */
  readonly stop = (): Promise<void> => (this.#stopped ??= this.#stop());

  async #stop(): Promise<void> {
    for (const client of this.#clients) client.close();
    await Promise.allSettled(this.#workers.map(async (it) => (await it).stop({ grace: 0 })));
    this.#service.close();
    await this.#program.stop();
  }

  #checkRunning(): void {
    if (this.#stopped) throw new Error('the test server has stopped');
  }

  /** Neither an application's settings nor the environment may lead a test to another server. */
  #redirect<Options extends ClientOptions>(options: Options): Options {
    return { ...options, address: this.address, namespace: 'default', apiKey: '', tls: false };
  }

  /** A test may call `run` and then `skip` without an await. The run must exist before the jump. */
  #trackStarts<T extends Starter>(starter: T): T {
    const track = <Result>(started: Promise<Result>): Promise<Result> => {
      this.#starts.add(started);
      return started.finally(() => this.#starts.delete(started));
    };
    const start = (workflow: string, options?: StartOptions) =>
      track(starter.start(workflow, options));
    const signalWithStart = (workflow: string, options: SignalWithStartOptions) =>
      track(starter.signalWithStart(workflow, options));
    const run = async (workflow: string, options?: StartOptions) =>
      (await start(workflow, options)).result();
    return { ...starter, start, run, signalWithStart };
  }
}
