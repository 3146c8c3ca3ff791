// Exports one workflow for each program. worker.cjs provides the settings.

const workflow = require('@temporalio/workflow');

const operations = {
  activity: ({ name, size, seconds }) => workflow.proxyActivities({ startToCloseTimeout: seconds * 1000 })[name](size),
  local: ({ name, size, seconds }) => workflow.proxyLocalActivities({ startToCloseTimeout: seconds * 1000 })[name](size),
  parallel: ({ body }) => Promise.all(body.map((operation) => interpret([operation]))),
  repeat: ({ body, times }) => interpret(Array(times).fill(body).flat()),
  timer: ({ milliseconds }) => workflow.sleep(milliseconds),
  signal: ({ name }) => new Promise((resolve) => workflow.setHandler(workflow.defineSignal(name), resolve)),
  receive: (operation) => operations.signal(operation),
  onAnySignal: () => workflow.setDefaultSignalHandler(() => {}),
  child: ({ name }) => workflow.executeChild(name),
  onUpdate: ({ name, body }) => workflow.setHandler(workflow.defineUpdate(name), () => interpret(body)),
  patch: ({ name, old, body }) => interpret(workflow.patched(name) ? body : old),
  deprecatePatch: ({ name }) => workflow.deprecatePatch(name),
  log: () => workflow.log.warn('the order goes on'),
  bug() {
    throw new TypeError('the order has no address');
  },
  fail() {
    throw workflow.ApplicationFailure.create({ message: 'the order is refused' });
  },
};

async function interpret(program) {
  for (const operation of program) {
    if (operation.op === 'return') return;
    await operations[operation.op](operation);
  }
}

for (const [type, program] of Object.entries(globalThis.settings.programs)) {
  exports[type] = () => interpret(program);
}
