// Runs the workflow "main" twice, and does not close its client. Its argument is the task queue.

const { connect } = require('steadfast-workflows');

const client = connect({ taskQueue: process.argv[2] });
const run = () => client.run('main').then(console.log);
run().then(run);
