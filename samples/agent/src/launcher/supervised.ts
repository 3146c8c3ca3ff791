/** Does what systemd or Kubernetes would: it starts a process again when it has died. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

/** Long enough to see on the page that something is missing. */
const RESTART_MS = 2000;

const running = new Set<ChildProcess>();
// Nothing outlives the sample. Nothing is lost by that, either.
process.on('exit', () => running.forEach((child) => child.kill('SIGKILL')));

export class Supervised {
  /** What it has printed until it was ready. */
  output = '';
  private child?: ChildProcess;
  private wasReady = false;

  constructor(
    private readonly name: string,
    private readonly program: string,
    /** They count at each start. */
    readonly args: string[],
    private readonly readyLine: RegExp,
  ) {}

  /** Waits until it is ready. Fails if it ends before it was ever ready. */
  start(): Promise<void> {
    // In a group of its own, it does not get the terminal's Ctrl-C, which would look like a crash.
    const child = spawn(this.program, this.args, { stdio: ['ignore', 'pipe', 'inherit'], detached: true });
    this.child = child;
    running.add(child);
    return new Promise((resolve, reject) => {
      createInterface({ input: child.stdout }).on('line', (line) => {
        if (!this.wasReady) this.output += `${line}\n`;
        if (!this.readyLine.test(line)) return;
        this.wasReady = true;
        console.log(`The ${this.name} runs. To crash it: kill -9 ${child.pid}`);
        resolve();
      });
      child.once('error', (error) => reject(new Error(`the ${this.name} cannot be started: ${error.message}`)));
      child.once('exit', (code, signal) => {
        running.delete(child);
        if (!this.wasReady) return reject(new Error(`the ${this.name} has not started`));
        console.log(`The ${this.name} has ended (${signal ?? `exit code ${code}`}). It starts again in ${RESTART_MS / 1000} s.`);
        setTimeout(() => this.start().catch(console.error), RESTART_MS);
      });
    });
  }

  /** Kills it, as a power failure would. */
  async crash(): Promise<void> {
    if (this.child?.kill('SIGKILL')) await once(this.child, 'exit');
  }
}
