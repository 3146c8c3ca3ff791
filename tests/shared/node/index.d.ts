import type { ChildProcessWithoutNullStreams, SpawnOptionsWithoutStdio } from 'node:child_process';

export interface Server {
  readonly address: string;
  readonly url: string;
  readonly ui: string | undefined;
  readonly greeting: string;
  readonly log: string;
  stop(): Promise<void>;
  kill(): Promise<void>;
  restart(): Promise<void>;
}

export class MissedWindow extends Error {}

export class StallMeter {
  constructor(probe: () => unknown);
  stop(): Promise<void>;
  longest(since?: number): number;
  errorForLate(what: string, since: number, stallMs: number): Error;
}

export const TIMEOUT_MS: number;

export function binary(): string;
export function freePort(): Promise<number>;
export function spawnGuarded(program: string, args: string[], options?: SpawnOptionsWithoutStdio): ChildProcessWithoutNullStreams;
export function startServer(flags?: string[], options?: { program?: string; cwd?: string }): Promise<Server>;
export function until<T>(condition: () => T, what?: string, timeoutMs?: number): Promise<Exclude<Awaited<T>, false | null | undefined>>;
export function withTimeWindow<T>(name: string, test: (scale: number) => Promise<T>): Promise<T>;
