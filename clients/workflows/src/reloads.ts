// Hot reloads. A development server loads changed modules again in the same process, where the
// workers of the earlier modules would go on with old code.

import type { AnyWorkflow } from './workflow.js';

interface Host {
  readonly taskQueue: string;
  readonly connection: { report(error: Error): void };
  /** Resolves when the worker takes no more tasks. It stays usable as a client. */
  retire(): Promise<void>;
}

interface Options {
  address?: string | readonly string[];
  namespace?: string;
  workflows?: readonly AnyWorkflow[];
  activities?: Readonly<Record<string, unknown>>;
}

interface Served {
  /** The address, the namespace and the task queue. */
  readonly place: string;
  /** The functions of the workflows and activities, under labels such as `workflow "pay"`. */
  readonly code: ReadonlyMap<string, object>;
}

interface Registry {
  readonly workers: Map<Host, Served>;
  /** The code that a worker has had, or that a warning has named. */
  readonly known: WeakSet<object>;
}

/** A reload may bring a new copy of this package too. */
const REGISTRY = Symbol.for('steadfast-workflows.reloads');
const shared = globalThis as { [REGISTRY]?: Registry };

/** Retires the workers that have earlier copies of this one's code. */
export async function replaceEarlierWorkers(host: Host, options: Options): Promise<void> {
  if (!mayReload()) return;
  shared[REGISTRY] ??= { workers: new Map(), known: new WeakSet() };
  const { workers, known } = shared[REGISTRY];
  const served = toServed(options, host.taskQueue);
  const replaced = [...workers].filter(([, earlier]) => replaces(served, earlier));
  workers.set(host, served);
  for (const code of served.code.values()) known.add(code);
  for (const [earlier, { code }] of replaced) {
    workers.delete(earlier);
    const dropped = [...code.keys()].filter((label) => !served.code.has(label)).join(', ');
    if (dropped) host.connection.report(new Error(`the reloaded worker no longer has ${dropped}`));
  }
  await Promise.all(replaced.map(([earlier]) => earlier.retire()));
}

export function forgetWorker(host: Host): void {
  shared[REGISTRY]?.workers.delete(host);
}

/** Warns at a start if a reload has reached the caller, but not the worker in its process. */
export function warnOfOldCode(workflow: { name: string; run?: object }, taskQueue: string): void {
  const registry = shared[REGISTRY];
  if (!registry || !workflow.run || registry.known.has(workflow.run)) return;
  const label = `workflow "${workflow.name}"`;
  for (const [host, { code }] of registry.workers) {
    if (host.taskQueue !== taskQueue || !code.has(label)) continue;
    registry.known.add(workflow.run);
    const problem = `the worker has an earlier copy of ${label}, which edits do not reach`;
    host.connection.report(new Error(`${problem}; call serve in a module that the caller imports`));
  }
}

/** In any other process, two workers with different copies of the code are there on purpose. */
function mayReload(): boolean {
  const isNextDev = process.env.NEXT_RUNTIME === 'nodejs' && process.env.NODE_ENV === 'development';
  return isNextDev || process.execArgv.includes('--hot');
}

function toServed(options: Options, taskQueue: string): Served {
  const code = new Map<string, object>();
  for (const { name, run } of options.workflows ?? []) code.set(`workflow "${name}"`, run);
  for (const [name, run] of Object.entries(options.activities ?? {})) {
    if (typeof run === 'function') code.set(`activity "${name}"`, run);
  }
  return { place: JSON.stringify([options.address, options.namespace, taskQueue]), code };
}

function replaces(later: Served, earlier: Served): boolean {
  if (later.place !== earlier.place) return false;
  return [...later.code].some(([label, code]) => (earlier.code.get(label) ?? code) !== code);
}
