'use strict';
const { proxyActivities, proxyLocalActivities } = require('@temporalio/workflow');

const options = { startToCloseTimeout: 60_000 };
const [activities, localActivities] = [proxyActivities(options), proxyLocalActivities(options)];

exports.remote = async (number) => activities.step(number);
exports.local = async (number) => localActivities.step(number);
