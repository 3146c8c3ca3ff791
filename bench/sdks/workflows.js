'use strict';
const { proxyActivities, proxyLocalActivities } = require('@temporalio/workflow');
const chain = require('./chain');

const options = { startToCloseTimeout: 60_000 };
const [activities, localActivities] = [proxyActivities(options), proxyLocalActivities(options)];

exports.remote = (input) => chain(input, (number) => activities.step(number));
exports.local = (input) => chain(input, (number) => localActivities.step(number));
