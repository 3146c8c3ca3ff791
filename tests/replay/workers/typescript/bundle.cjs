// Bundles the workflows into the file that the argument names. This takes seconds, so all workers share one bundle.

const { writeFileSync } = require('node:fs');
const { bundleWorkflowCode } = require('@temporalio/worker');

bundleWorkflowCode({
  workflowsPath: require.resolve('./workflows.cjs'),
  failureConverterPath: require.resolve('./failures.cjs'),
}).then(({ code }) => writeFileSync(process.argv[2], code));
