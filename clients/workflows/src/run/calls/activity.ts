// `ctx.activity`.

import { ActivityError } from '../../errors.js';
import { toError } from '../../wire/failures.js';
import { type Command, CommandType, type Failure, type Payload } from '../../wire/messages.js';
import { Call, type Caller } from './call.js';

export class Activity extends Call {
  readonly isWork = true;
  readonly key = `activity ${this.number}`;
  readonly cancelKey = `cancel activity ${this.number}`;
  scheduledEventId?: number;

  constructor(
    run: Caller,
    readonly name: string,
    private readonly attributes: Command['scheduleActivityTask'],
  ) {
    super(run, `activity "${name}"`);
  }

  begin(): void {
    this.run.commands.add(this.key, {
      commandType: CommandType.scheduleActivityTask,
      scheduleActivityTask: {
        ...this.attributes,
        activityId: String(this.number),
        activityType: { name: this.name },
      },
    });
  }

  /** A scheduled activity may still succeed, so the call waits for its end. */
  override cancel(): void {
    if (this.run.commands.withdraw(this.key)) return super.cancel();
    this.isCancelled = true;
    this.run.commands.add(this.cancelKey, {
      commandType: CommandType.requestCancelActivityTask,
      requestCancelActivityTask: { scheduledEventId: this.scheduledEventId },
    });
    if (!this.run.rules.awaitsCancelledActivities) super.cancel();
  }

  end({ result, failure }: { result?: Payload[]; failure?: Failure }): void {
    // The server would refuse to cancel it now.
    this.run.commands.withdraw(this.cancelKey);
    this.run.commands.ended(this.key);
    if (this.isCancelled && !this.run.rules.awaitsCancelledActivities) return;
    if (!failure) this.resolveStored(result);
    else if (this.isCancelled) super.cancel();
    else this.reject(new ActivityError(this.name, toError(failure)));
  }
}
