// The SDK loads this both in the worker and in the sandbox. worker.cjs provides the settings.

const { DefaultFailureConverter } = require('@temporalio/common');

exports.failureConverter = new DefaultFailureConverter({ encodeCommonAttributes: globalThis.settings.encodesFailures });
