// Limits how many runs execute steps at a time. Activities have their own permits, for which each
// attempt counts as a run.
//
// A poll or an eager start reserves a permit, so a worker takes no more runs than it has room for.
// A task of the sticky queue comes without a reservation. It may use a permit that an idle poll has
// reserved, and otherwise its steps wait.

/** What one run needs. It has two drivers for a moment if a task was lost. */
interface Claim {
  /** The functions that wake its drivers. */
  readonly drivers: Set<() => void>;
  /** How many waits for other runs its steps have open. */
  waits: number;
  isHeld: boolean;
}

export class Permits {
  readonly #claims = new Map<string, Claim>();
  readonly #waitingRuns = new Set<Claim>();
  readonly #waitingPolls: (() => void)[] = [];
  #held = 0;
  #reserved = 0;

  constructor(private readonly count: number) {}

  tryReserve(): boolean {
    if (this.#held + this.#reserved >= this.count) return false;
    this.#reserved++;
    return true;
  }

  async reserve(): Promise<void> {
    if (!this.tryReserve()) await new Promise<void>((resolve) => this.#waitingPolls.push(resolve));
  }

  endReservation(): void {
    this.#reserved--;
    this.#passOn();
  }

  /** Registers a driver of the run. Returns the function by which it leaves. */
  enter(runId: string, wake: () => void): () => void {
    const claim = this.#claimOf(runId);
    claim.drivers.add(wake);
    return () => {
      claim.drivers.delete(wake);
      if (claim.drivers.size > 0) return;
      if (claim.waits === 0) this.#claims.delete(runId);
      this.#release(claim);
    };
  }

  /** Whether the run may begin steps. If not, its drivers are woken when it may. */
  acquire(runId: string): boolean {
    const claim = this.#claimOf(runId);
    if (claim.isHeld || claim.waits > 0) return true;
    if (this.#held < this.count) this.#grant(claim);
    else this.#waitingRuns.add(claim);
    return claim.isHeld;
  }

  /** A run does not count while a step of it waits for another run. Returns the end of that. */
  lend(runId: string): () => void {
    const claim = this.#claimOf(runId);
    claim.waits++;
    if (this.#waitingRuns.has(claim)) wakeDrivers(claim);
    this.#release(claim);
    return () => {
      claim.waits--;
      if (claim.drivers.size > 0) this.acquire(runId);
      else if (claim.waits === 0) this.#claims.delete(runId);
    };
  }

  #claimOf(runId: string): Claim {
    let claim = this.#claims.get(runId);
    if (!claim) {
      claim = { drivers: new Set(), waits: 0, isHeld: false };
      this.#claims.set(runId, claim);
    }
    return claim;
  }

  #grant(claim: Claim): void {
    claim.isHeld = true;
    this.#held++;
  }

  #release(claim: Claim): void {
    this.#waitingRuns.delete(claim);
    if (!claim.isHeld) return;
    claim.isHeld = false;
    this.#held--;
    this.#passOn();
  }

  /** Runs that are here already come before polls. */
  #passOn(): void {
    for (const claim of this.#waitingRuns) {
      if (this.#held >= this.count) return;
      this.#waitingRuns.delete(claim);
      this.#grant(claim);
      wakeDrivers(claim);
    }
    while (this.#waitingPolls.length > 0 && this.tryReserve()) this.#waitingPolls.shift()?.();
  }
}

function wakeDrivers({ drivers }: Claim): void {
  for (const wake of drivers) wake();
}
