// Wine 8 lacks the socket option TCP_KEEPALIVE, and Node.js then fails to connect.

require('node:net').Socket.prototype.setKeepAlive = function () {
  return this;
};
