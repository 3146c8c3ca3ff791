'use strict';

exports.POST = async (request, response) => {
  await request.scope.resolve('event_bus').emit({ name: 'work.submitted', data: request.body });
  response.sendStatus(202);
};
