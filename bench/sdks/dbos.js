'use strict';
const { DBOS } = require('@dbos-inc/dbos-sdk');

module.exports = async (systemDatabaseUrl, step) => {
  const workflow = DBOS.registerWorkflow((number) => DBOS.runStep(() => step(number), { name: 'step' }), { name: 'one' });
  DBOS.setConfig({ name: 'bench', systemDatabaseUrl, logLevel: 'error' });
  await DBOS.launch();
  return (id, number) => DBOS.withNextWorkflowID(id, () => workflow(number));
};
