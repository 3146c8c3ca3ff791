// The workflows that follow a plan. plans.py says what each kind of part means.

import { setTimeout as delay } from "node:timers/promises";
import pLimit from "p-limit";
import { execute, isOpen, mix } from "./bodies.mjs";
import { beginTrace, note, see } from "./ledger.mjs";
import { sdk } from "./sdk.mjs";

// A flow has the value so far, and in `after` the executions whose outcomes it has seen last.
const follow = (ctx, part, flow) => kinds[part.kind](ctx, part, flow);
const next = (flow, ...parts) => ({
  ...flow,
  value: mix(flow.value, ...parts),
});
const join = (flows) => ({
  value: mix(...flows.map((it) => it.value)),
  after: flows.flatMap((it) => it.after),
});
const numbered = (part, number) => ({
  ...part,
  name: `${part.name}-${number}`,
});
const isCancellation = (error) => error instanceof sdk.CancelledError;

const calls = {
  async step(ctx, part, flow) {
    const retry = {
      attempts: part.attempts,
      initialDelay: part.pause,
      factor: 1,
    };
    const result = await ctx.step(
      part.name,
      (info) => execute(ctx, part, flow, info),
      { retry },
    );
    see(ctx, "result", part.name);
    return result;
  },

  async unawaited(ctx, part, flow) {
    ctx.step(part.name, (info) =>
      execute(ctx, { ...part, deaf: true }, flow, info),
    );
    see(ctx, "unawaited", part.name);
    return flow;
  },

  // A crash costs an activity an attempt, and only its timeout tells the server of that.
  async activity(ctx, part, flow) {
    const retry = { attempts: 1000, initialDelay: 20, factor: 1 };
    const options = { timeout: "1h", heartbeatTimeout: "2s", retry };
    const value = await ctx.activity("work", [part, flow.value], options);
    see(ctx, "result", part.name);
    return { ...flow, value };
  },

  async sleep(ctx, { ms }, flow) {
    await ctx.sleep(ms);
    return flow;
  },

  async child(
    ctx,
    { name, workflow, plan, detached, task_timeout: taskTimeout },
    flow,
  ) {
    const options = {
      id: `${ctx.workflowId}.${name}`,
      args: [plan, flow.value],
      taskTimeout,
    };
    if (detached) return ctx.startChild(workflow, options).then(() => flow);
    const value = await ctx.child(workflow, options);
    see(ctx, "result", name);
    return { ...flow, value };
  },

  continued: async (ctx, { part }, flow) => ctx.continueAsNew(part, flow.value),
};

/** The ways to write a race between waits for signals. Each gives the winner's value. */
const races = {
  bare: (waits) => Promise.race(waits.map((wait) => wait())),
  any: (waits) =>
    Promise.any(waits.map((wait) => wait())).catch((error) =>
      Promise.reject(error.errors[0]),
    ),
  "hand-made": (waits) =>
    new Promise((resolve, reject) => {
      for (const wait of waits) wait().then(resolve, reject);
    }),
  async mapped(waits) {
    const winner = await Promise.race(
      waits.map((wait) => wait().then((value) => ({ value }))),
    );
    return winner.value;
  },
  nested: ([first, ...others]) => Promise.race([first(), races.bare(others)]),
  wrapped: (waits) => Promise.race(waits.map(async (wait) => await wait())),
  stopping: (waits, ctx) => ctx.race(waits),
};

const signals = {
  async signal(ctx, { name, timeout }, flow) {
    seeListener(ctx);
    const value = await ctx.signal(name, { timeout: timeout ?? undefined });
    if (value) see(ctx, "signal", value);
    return next(flow, value?.split(" ")[0] ?? "timeout");
  },

  async listen(ctx, { names, count, form, keeps, reminders, each }, flow) {
    const waits = names.map((name) => () => ctx.signal(name));
    if (keeps) waits[0] = keptWait(ctx, names[0]);
    const select = async (timeout) =>
      (await ctx.select(names, { timeout }))?.value;
    const race = (ms) =>
      races[form](ms ? [...waits, () => ctx.sleep(ms)] : waits, ctx);
    let reminded = 0;
    seeListener(ctx);
    for (let read = 0; read < count;) {
      const value = await (form === "select" ? select : race)(
        reminders[reminded],
      );
      if (value) {
        see(ctx, "signal", value);
        waits[0].renewAfter?.(value);
        if (each) await follow(ctx, numbered(each, read), flow);
        read++;
      } else if (reminders[++reminded] === 0) break;
    }
    return flow;
  },

  async handle(ctx, { name, count, timeout, each }, flow) {
    let read = 0;
    seeListener(ctx);
    const remove = ctx.on(name, async (value) => {
      see(ctx, "signal", value);
      read++;
      if (each) await follow(ctx, numbered(each, read), flow);
    });
    const isDone = () => read >= count && ctx.allHandlersFinished;
    const isMet = await ctx.until(isDone, { timeout: timeout ?? undefined });
    see(ctx, "condition", name, isMet ? read >= count : timeout !== null);
    remove();
    return flow;
  },
};

/** The first released SDK has no `isCancelled`, so its runs trace no listener, whichever SDK replays them. */
const releasedRuns = new WeakSet();

/** A cancelled run may refuse the wait that follows. */
function seeListener(ctx) {
  if (!releasedRuns.has(ctx) && !ctx.isCancelled) see(ctx, "listens", "");
}

/** One wait enters race after race, until it has won. A signal's value begins with its name. */
function keptWait(ctx, name) {
  let promise;
  const wait = () => (promise ??= ctx.signal(name));
  wait.renewAfter = (value) => {
    if (value.startsWith(`${name} `)) promise = undefined;
  };
  return wait;
}

/** The ways to work through items. Each goes on after an error, and gives the errors. */
const pools = {
  async limit(items, width, work) {
    const limit = pLimit(width);
    const outcomes = await Promise.allSettled(
      items.map((item) => limit(work, item)),
    );
    return outcomes
      .filter((it) => it.status === "rejected")
      .map((it) => it.reason);
  },
  async lanes(items, width, work) {
    const queue = items.values();
    const errors = [];
    const lane = async () => {
      for (const item of queue)
        await work(item).catch((error) => errors.push(error));
    };
    await Promise.all(Array.from({ length: width }, lane));
    return errors;
  },
};

const branches = {
  async sequence(ctx, { parts }, flow) {
    for (const part of parts) flow = await follow(ctx, part, flow);
    return flow;
  },

  async parallel(ctx, { parts }, flow) {
    return join(
      await Promise.all(parts.map((part) => follow(ctx, part, flow))),
    );
  },

  // The winner is in the name of the next step, so a replay must find the same one.
  async race(ctx, { parts, then, stops }, flow) {
    const entries = parts.map((part, index) => async () => [
      index,
      await follow(ctx, part, flow),
    ]);
    const [winner, { after }] = await races[stops ? "stopping" : "bare"](
      entries,
      ctx,
    );
    const noted = await follow(ctx, numbered(then, `won-by-${winner}`), {
      ...flow,
      after,
    });
    return { ...flow, after: noted.after };
  },

  async pool(ctx, { parts, form, width, swallows }, flow) {
    const errors = await pools[form](parts, width, (part) =>
      follow(ctx, part, flow),
    );
    if (errors.length > 0 && !swallows) throw errors[0];
    return flow;
  },

  async dropped(ctx, { part }, flow) {
    see(ctx, "dropped", part.name);
    void follow(ctx, part, flow);
    return flow;
  },
};

/** As in a real program, the clean-up has a call and a body of its own. */
async function cleanUp(ctx, { name, undo }, flow) {
  for (const part of undo) {
    await ctx.step(part.name, (facts) => execute(ctx, part, flow, facts), {
      retry: { initialDelay: part.pause },
    });
    see(ctx, "result", part.name);
  }
  see(ctx, "cleaned", name);
}

const errors = {
  async caught(ctx, { part }, flow) {
    try {
      return await follow(ctx, part, flow);
    } catch (error) {
      if (!["StepError", "ActivityError", "ChildError"].includes(error.name))
        throw error;
      const own =
        error instanceof sdk.StepError &&
        /execution (\S+) has/.exec(error.message);
      return { ...next(flow, "caught"), after: own ? [own[1]] : [] };
    }
  },

  async guarded(ctx, guard, flow) {
    see(ctx, "entered", guard.name);
    let isDue = guard.shielded;
    try {
      return await follow(ctx, guard.part, flow);
    } catch (error) {
      isDue ||= isCancellation(error);
      throw error;
    } finally {
      see(ctx, isDue ? "cleaning" : "left", guard.name);
      if (guard.shielded) await ctx.shield(() => cleanUp(ctx, guard, flow));
      else if (isDue) await cleanUp(ctx, guard, flow);
    }
  },

  async throwing(
    ctx,
    { name, parts: [before, meanwhile], as_text: asText, awaited },
    flow,
  ) {
    const thrown = asText
      ? `${name} is sold out`
      : new Error(`${name} is sold out`);
    const branch = follow(ctx, before, flow).then(() => {
      see(ctx, "thrown", name);
      throw thrown;
    });
    const result = await follow(ctx, meanwhile, flow);
    if (!awaited) return result;
    see(ctx, "awaited", name);
    const error = await branch.catch((it) => it);
    if (error !== thrown) throw error;
    return result;
  },

  async broken(ctx, { how, listens }, flow) {
    if (listens) ctx.signal("never");
    if (how === "type error") throw new TypeError("the code has a bug");
    await delay(20);
    if (how === "late call") await ctx.sleep(1);
    return flow;
  },
};

const delays = {
  async ticks(ctx, { count }, flow) {
    for (let tick = 0; tick < count; tick++) await null;
    return flow;
  },

  // Stops the whole process between two calls of `ctx`.
  async halt(ctx, { gate }, flow) {
    if (!isOpen(gate)) note("halt", { workflow: ctx.workflowId });
    while (!isOpen(gate))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    return flow;
  },
};

const kinds = { ...calls, ...signals, ...branches, ...errors, ...delays };

async function run(ctx, root, value = "") {
  beginTrace(ctx);
  if (root.released) releasedRuns.add(ctx);
  // The released SDK has no queries.
  ctx.query?.("input", () => value);
  try {
    const flow = await follow(ctx, root, { value, after: [] });
    see(ctx, "returned", flow.value);
    return flow.value;
  } catch (error) {
    see(ctx, "threw", error.name);
    throw error;
  }
}

export const workflows = {
  plan: sdk.workflow("plan", run),
  strict: sdk.workflow("strict", run, { cancellation: "strict" }),
  // The released SDKs have no editions.
  ...(sdk.defineSignal && {
    second: sdk.workflow("second", run, { edition: 2 }),
  }),
};
